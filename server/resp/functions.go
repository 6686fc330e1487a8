package resp

import (
	"bytes"
	"slices"
	"strings"

	wire "github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script"
	"github.com/raftkv/raftkv/statemachine"
)

func init() { register(functionCommands) }

// functionCommands manage and call Redis functions, which run as scripts do.
func functionCommands() []command {
	const since, read, write = "7.0.0", fRead | fNoData | fNoScript, fWrite | fNoScript
	const linear = "O(n) in the bytes of the libraries"
	fcall := evalCommand("fcall", "function", "Call a function of a loaded library", statemachine.FlagFunction)
	fcall.since = since
	return []command{
		fcall,
		evalCommand("fcall_ro", "function", "Call a function that has the flag no-writes", statemachine.FlagFunction|statemachine.FlagNoWrites),
		{name: "function", arity: -2, group: "scripting", since: since, cost: "O(1)", summary: "Manage the replicated function libraries", subs: []*command{
			{name: "delete", arity: 3, flags: write, since: since, cost: linear, syntax: "library-name", summary: "Delete a library", parse: keyAnd2(statemachine.OpFunctionDelete)},
			{name: "dump", arity: 2, flags: read, since: since, cost: linear, summary: "Serialize all libraries in Redis's format", parse: parseFunctionDump, tell: tellFunctionDump},
			{name: "flush", arity: -2, flags: write | fAudit, since: since, cost: linear, syntax: "[ASYNC | SYNC]", summary: "Delete all libraries", parse: parseFunctionFlush},
			{name: "kill", arity: 2, flags: fLocal | fLoading | fNoScript, since: since, cost: "O(1)", summary: "The same as SCRIPT KILL", local: killScript},
			{name: "list", arity: -2, flags: read, since: since, cost: linear, syntax: "[LIBRARYNAME pattern] [WITHCODE]", summary: "List libraries and their functions", parse: parseFunctionList},
			{name: "load", arity: -3, flags: write | fGrows, since: since, cost: linear, syntax: "[REPLACE] function-code", summary: "Load a library; returns its name", parse: parseFunctionLoad},
			{name: "restore", arity: -3, flags: write | fGrows, since: since, cost: linear, syntax: "serialized-value [FLUSH | APPEND | REPLACE]",
				summary: "Load the libraries of a FUNCTION DUMP, all or none", parse: parseFunctionRestore, tell: tellStored},
			{name: "stats", arity: 2, flags: read, since: since, cost: linear, summary: "Count libraries and functions; waits for a running function", parse: func(r *request) string {
				return r.readLibraries(tellFunctionStats)
			}},
			helpCommand(),
		}},
	}
}

func parseFunctionFlush(r *request) string {
	switch {
	case len(r.args) > 3:
		return "ERR unknown subcommand or wrong number of arguments for '" + string(r.args[1]) + "'. Try FUNCTION HELP."
	case len(r.args) == 3 && !is(r.args[2], "async") && !is(r.args[2], "sync"):
		return "ERR FUNCTION FLUSH only supports SYNC|ASYNC option"
	}
	r.cmd.Op = statemachine.OpFunctionDelete
	return ""
}

func parseFunctionLoad(r *request) string {
	last := len(r.args) - 1
	for _, option := range r.args[2:last] {
		if !is(option, "replace") {
			return "ERR Unknown option given: " + clip(option, 128)
		}
		r.cmd.Flags = statemachine.FlagReplace
	}
	return r.loadLibraries(r.args[last:])
}

// loadLibraries makes the command that loads these sources.
func (r *request) loadLibraries(sources [][]byte) string {
	r.cmd.Op = statemachine.OpFunctionLoad
	for _, source := range sources {
		lib, err := script.CompileLibrary(source)
		if err != nil {
			return err.Error()
		}
		if r.srv.belowLevel(statemachine.LuaServerLevel) && !lib.LoadsOnRedis70() {
			return "ERR the top-level code of library '" + lib.Name + "' uses the table server or depends on the Redis version, so older nodes cannot load it; upgrade all nodes"
		}
		names := make([]string, len(lib.Functions))
		for i, f := range lib.Functions {
			names[i] = f.Name
		}
		r.cmd.Args = append(r.cmd.Args, []byte(lib.Name), []byte(strings.Join(names, " ")), source)
	}
	return ""
}

// readLibraries makes the command that reads all libraries, and lets tell write the reply.
func (r *request) readLibraries(tell func(*wire.Writer, []*script.Library)) string {
	r.cmd.Op = statemachine.OpFunctions
	r.told = &command{tell: func(_ *Server, w *wire.Writer, res statemachine.Result, _ *slot) {
		all := make([]*script.Library, len(res.Array))
		for i, source := range res.Array {
			var err error
			if all[i], err = script.CompileLibrary(source.Bytes); err != nil {
				w.Error(err.Error())
				return
			}
		}
		tell(w, all)
	}}
	return ""
}

func parseFunctionList(r *request) string {
	pattern, filtered, withCode := []byte("*"), false, false
	for args := r.args[2:]; len(args) > 0; args = args[1:] {
		switch {
		case is(args[0], "withcode") && !withCode:
			withCode = true
		case !is(args[0], "libraryname") || filtered:
			return "ERR Unknown argument " + clip(args[0], 128)
		case len(args) == 1:
			return "ERR library name argument was not given"
		default:
			pattern, filtered, args = bytes.ToLower(args[1]), true, args[1:]
		}
	}
	if text := patternTooLong(pattern); text != "" {
		return text
	}
	return r.readLibraries(func(w *wire.Writer, all []*script.Library) {
		all = slices.DeleteFunc(all, func(l *script.Library) bool { return !statemachine.MatchGlob(pattern, strings.ToLower(l.Name)) })
		w.Array(len(all))
		for _, l := range all {
			tellLibrary(w, l, withCode)
		}
	})
}

func tellLibrary(w *wire.Writer, l *script.Library, withCode bool) {
	bulks := func(texts ...string) {
		for _, text := range texts {
			w.BulkString(text)
		}
	}
	if withCode {
		w.Map(4)
	} else {
		w.Map(3)
	}
	bulks("library_name", l.Name, "engine", "LUA", "functions")
	w.Array(len(l.Functions))
	for _, f := range l.Functions {
		w.Map(3)
		if bulks("name", f.Name, "description"); f.Description == nil {
			w.Null()
		} else {
			bulks(*f.Description)
		}
		bulks("flags")
		flags := f.Script.Flags().Names()
		w.Set(len(flags))
		for _, name := range flags {
			w.Status(name)
		}
	}
	if withCode {
		bulks("library_code", l.Source)
	}
}

func tellFunctionStats(w *wire.Writer, all []*script.Library) {
	functions := 0
	for _, l := range all {
		functions += len(l.Functions)
	}
	w.Map(2)
	w.BulkString("running_script")
	w.Null() // reads are evaluated between scripts
	w.BulkString("engines")
	w.Map(1)
	w.BulkString("LUA")
	w.Map(2)
	w.BulkString("libraries_count")
	w.Int(int64(len(all)))
	w.BulkString("functions_count")
	w.Int(int64(functions))
}

// maxCompiledLibraries bounds Scripts.libraries, in which replaced versions would pile up.
const maxCompiledLibraries = 256

// findFunction returns the function with a name, or an error reply.
func (h *host) findFunction(name string) (*script.Script, string) {
	const errNotFound = "ERR Function not found"
	name = strings.ToLower(name)
	if f, ok := h.s.functions[name]; ok && h.view.HasLibrary(f.source) {
		return f.script, ""
	}
	source, ok := h.view.LibraryOf(name)
	if !ok {
		return nil, errNotFound
	}
	lib := h.s.libraries[source]
	if lib == nil {
		var err error
		if lib, err = script.CompileLibrary([]byte(source)); err != nil {
			return nil, err.Error()
		}
		if h.s.libraries == nil || len(h.s.libraries) >= maxCompiledLibraries {
			h.s.libraries, h.s.functions = make(map[string]*script.Library), make(map[string]calledFunction)
		}
		h.s.libraries[source] = lib
	}
	for _, f := range lib.Functions {
		if strings.EqualFold(f.Name, name) {
			h.s.functions[strings.ToLower(f.Name)] = calledFunction{source, f.Script}
			return f.Script, ""
		}
	}
	return nil, errNotFound
}

// calledFunction is a result of findFunction. It is valid while its library's source is loaded.
type calledFunction struct {
	source string
	script *script.Script
}
