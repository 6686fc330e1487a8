package script

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script/lua"
)

// Library is a compiled library of FUNCTION LOAD. It never changes.
//
// After a call that changed the library's local variables, its top-level code runs again. So changes
// do not outlive a call, and a function behaves the same before and after a failover.
type Library struct {
	Name, Source string
	Functions    []Function // in the order of registration
}

// Function is one function of a library. Engine.Run runs its Script.
type Function struct {
	Name        string
	Description *string // nil if none was given
	Script      *Script
}

// loadLimits bound the top-level code of a library.
var loadLimits = lua.Limits{Steps: 1_000_000, Memory: 16 << 20}

var validName = regexp.MustCompile(`^\w+$`)

const errName = "ERR Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"

// CompileLibrary compiles a library and runs its top-level code. The text of its error is Redis's reply.
func CompileLibrary(source []byte) (*Library, error) { return compileLibrary(source, libraryGlobals) }

// LoadsOnRedis70 reports whether the top-level code registers the same functions where there is no table server
// and the version is 7.0.15, as in the releases of raftkv before cluster version 6.
func (l *Library) LoadsOnRedis70() bool {
	old, err := compileLibrary([]byte(l.Source), libraryGlobals70)
	return err == nil && slices.EqualFunc(l.Functions, old.Functions, func(a, b Function) bool {
		return a.Name == b.Name && a.Script.flags == b.Script.flags
	})
}

func compileLibrary(source []byte, globals *lua.Table) (lib *Library, err error) {
	if len(source) > maxSource {
		return nil, fmt.Errorf("ERR Error compiling function: library of %d bytes is above the limit of %d bytes", len(source), maxSource)
	}
	name, code, err := readLibraryName(string(source))
	if err != nil {
		return nil, err
	}
	chunk, err := lua.Compile(code, "@user_function")
	if err != nil {
		return nil, fmt.Errorf("ERR Error compiling function: %w", err)
	}
	const failed = "ERR Error registering functions: "
	defer func() {
		if p := recover(); p != nil {
			if a, ok := p.(*lua.Abort); ok {
				p = map[string]string{lua.OutOfSteps: "timeout", lua.OutOfMemory: "is out of memory"}[a.Text]
			}
			lib, err = nil, fmt.Errorf(failed+"ERR FUNCTION LOAD %v", p)
		}
	}()
	lib = &Library{Name: name, Source: string(source)}
	state, seen, states := lua.NewState(), map[string]bool{}, new(sync.Pool)
	state.Host = new(run)
	state.Begin(loadLimits, nil)
	t := state.Main()
	if e := t.Catch(func() {
		loadLibrary(t, chunk, globals, func(r registration) {
			if seen[strings.ToLower(r.name)] {
				throw(t, "ERR Function already exists in the library")
			}
			if !validName.MatchString(r.name) {
				throw(t, errName)
			}
			seen[strings.ToLower(r.name)] = true
			t.Hold(r.bytes())
			lib.Functions = append(lib.Functions, Function{r.name, r.description, &Script{function: r.name, flags: r.flags | Declared, chunk: chunk, states: states}})
		})
	}); e != nil {
		return nil, errors.New(failed + oneLine(errorText(state, e)))
	}
	if len(lib.Functions) == 0 {
		return nil, errors.New("ERR No functions registered")
	}
	return lib, nil
}

// readLibraryName cuts the line "#!lua name=..." from a library. Its line end stays, so that errors name the right lines.
func readLibraryName(source string) (name, code string, err error) {
	line, _, complete := strings.Cut(source, "\n")
	words, ok := resp.SplitWords(line)
	switch {
	case !strings.HasPrefix(line, "#!"):
		return "", "", errors.New("ERR Missing library metadata")
	case !complete || !ok:
		return "", "", errors.New("ERR Invalid library metadata")
	case len(words) == 1:
		return "", "", errors.New("ERR Library name was not given")
	}
	for _, w := range words[1:] {
		var key string
		if key, name, ok = strings.Cut(string(w), "="); !ok || !strings.EqualFold(key, "name") {
			return "", "", fmt.Errorf("ERR Invalid metadata value given: %s", w)
		}
	}
	switch engine := string(words[0][len("#!"):]); {
	case len(words) > 2:
		return "", "", errors.New("ERR Invalid metadata value, name argument was given multiple times")
	case !validName.MatchString(name):
		return "", "", errors.New(errName)
	case !strings.EqualFold(engine, "lua"):
		return "", "", fmt.Errorf("ERR Engine '%s' not found", engine)
	}
	return name, source[len(line):], nil
}

// loadLibrary runs the top-level code of a library, which sees only the globals visible.
func loadLibrary(t *lua.Thread, chunk *lua.Chunk, visible *lua.Table, register func(registration)) {
	r, globals := t.Host.(*run), t.Globals
	defer func() { r.register, t.Globals = nil, globals }()
	r.register, t.Globals = register, visible
	t.Call(t.Load(chunk))
}

// keepCallbacks loads a library that CompileLibrary accepted, and keeps its functions by name.
func keepCallbacks(state *lua.State, chunk *lua.Chunk) {
	state.Begin(lua.Limits{Steps: 4 * loadLimits.Steps, Memory: 4 * loadLimits.Memory}, nil) // the table and Keep count too
	callbacks := state.NewTable(0, 0)
	loadLibrary(state.Main(), chunk, libraryGlobals, func(r registration) { callbacks.Set(state, state.String(r.name), r.callback) })
	state.Keep(lua.Of(callbacks))
}

// callFunction calls the library function s with its keys and arguments.
func callFunction(t *lua.Thread, s *Script, r Run) []lua.Value {
	callback := t.Kept().Table().Get(t.State, t.String(s.function))
	defer func(globals *lua.Table) { t.Globals = globals }(t.Globals)
	t.Globals = functionGlobals
	return t.Call(callback, list(t.State, r.Keys), list(t.State, r.Args))
}

// functionGlobals are those of scripts without KEYS and ARGV.
var functionGlobals = sharedGlobals(libraries)

// libraryGlobals are those of a library's top-level code. They have no clock and no random numbers, so that the code
// does the same on every node. libraryGlobals70 are those of earlier releases.
var libraryGlobals, libraryGlobals70 = func() (now, old *lua.Table) {
	s := lua.NewState()
	redis := map[string]lua.Value{
		"register_function": lua.Of(s.Native(registerFunction)),
		"log": lua.Of(s.Native(func(t *lua.Thread, args []lua.Value) []lua.Value {
			if t.Host.(*run).register != nil {
				return nil // top-level code would log each time it runs
			}
			return writeLog(t, args)
		})),
	}
	for _, name := range strings.Fields("LOG_DEBUG LOG_VERBOSE LOG_NOTICE LOG_WARNING REDIS_VERSION REDIS_VERSION_NUM") {
		redis[name] = libraries["redis"].Table().Get(s, lua.Constant(name))
	}
	redis70 := maps.Clone(redis)
	redis70["REDIS_VERSION"], redis70["REDIS_VERSION_NUM"] = lua.Constant("7.0.15"), lua.Number(0x0007000f)
	return sharedGlobals(map[string]lua.Value{"redis": lua.Of(sharedGlobals(redis)), "server": lua.Of(sharedGlobals(serverFields(redis)))}),
		sharedGlobals(map[string]lua.Value{"redis": lua.Of(sharedGlobals(redis70))})
}()

func sharedGlobals(values map[string]lua.Value) *lua.Table {
	s := stateWith(values)
	s.Globals.Share(s)
	return s.Globals
}

// registration is one call of redis.register_function.
type registration struct {
	name        string
	description *string
	flags       Flags
	callback    lua.Value
}

// bytes is the memory that a Library keeps for the function.
func (r *registration) bytes() int {
	n := 128 + len(r.name)
	if r.description != nil {
		n += len(*r.description)
	}
	return n
}

func registerFunction(t *lua.Thread, args []lua.Value) []lua.Value {
	register := t.Host.(*run).register
	name, named := lua.Arg(args, 1).ToText()
	switch {
	case register == nil:
		throw(t, "ERR redis.register_function can only be called on FUNCTION LOAD command")
	case len(args) == 1 && args[0].Table() != nil:
		register(namedArguments(t, args[0].Table()))
	case len(args) == 1:
		throw(t, "ERR calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).")
	case len(args) != 2:
		throw(t, "ERR wrong number of arguments to redis.register_function")
	case !named:
		throw(t, "ERR first argument to redis.register_function must be a string")
	case args[1].Function() == nil:
		throw(t, "ERR second argument to redis.register_function must be a function")
	default:
		register(registration{name: name, callback: args[1]})
	}
	return nil
}

func namedArguments(t *lua.Thread, args *lua.Table) (r registration) {
	for k, v := range args.All(t.State) {
		key, _ := k.ToText()
		text, ok := v.ToText()
		want := "string"
		switch key = strings.ToLower(key); key {
		case "function_name":
			r.name = text
		case "description":
			r.description = &text
		case "callback":
			r.callback, ok, want = v, v.Function() != nil, "function"
		case "flags":
			r.flags, ok = functionFlags(t, v.Table()), true
		default:
			throw(t, "ERR unknown argument given to redis.register_function")
		}
		if !ok {
			throw(t, "ERR "+key+" argument given to redis.register_function must be a "+want)
		}
	}
	if r.name == "" {
		throw(t, "ERR redis.register_function must get a function name argument")
	}
	if r.callback.IsNil() {
		throw(t, "ERR redis.register_function must get a callback argument")
	}
	return r
}

func functionFlags(t *lua.Thread, names *lua.Table) (f Flags) {
	if names == nil {
		throw(t, "ERR flags argument to redis.register_function must be a table representing function flags")
	}
	for i := range names.Len(t.State) {
		t.Spend(1)
		name, _ := names.Index(t.State, i+1).Text()
		flag, ok := flagNames[strings.ToLower(name)]
		if !ok {
			throw(t, "ERR unknown flag given")
		}
		f |= flag
	}
	return f
}
