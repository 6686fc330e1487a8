package command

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
func functionCommands() []Spec {
	const since, read, write = "7.0.0", Read | NoData | NoScript, Write | NoScript
	const linear = "O(n) in the bytes of the libraries"
	fcall := evalCommand("fcall", "function", "Call a function of a loaded library", statemachine.FlagFunction)
	fcall.Since = since
	return []Spec{
		fcall,
		evalCommand("fcall_ro", "function", "Call a function that has the flag no-writes", statemachine.FlagFunction|statemachine.FlagNoWrites),
		{Name: "function", Arity: -2, Group: "scripting", Since: since, Cost: "O(1)",
			Summary: "Manage the replicated function libraries", Subs: []*Spec{
				{Name: "delete", Arity: 3, Flags: write, Since: since, Cost: linear, Syntax: "library-name",
					Summary: "Delete a library", Parse: subKeyAnd(statemachine.OpFunctionDelete)},
				{Name: "dump", Arity: 2, Flags: read, Since: since, Cost: linear,
					Summary: "Serialize all libraries in Redis's format", Parse: parseFunctionDump, Reply: replyFunctionDump},
				{Name: "flush", Arity: -2, Flags: write | Audit, Since: since, Cost: linear, Syntax: "[ASYNC | SYNC]",
					Summary: "Delete all libraries", Parse: parseFunctionFlush},
				{Name: "kill", Arity: 2, Flags: Local | Loading | NoScript, Since: since, Cost: "O(1)",
					Summary: "The same as SCRIPT KILL"},
				{Name: "list", Arity: -2, Flags: read, Since: since, Cost: linear, Syntax: "[LIBRARYNAME pattern] [WITHCODE]",
					Summary: "List libraries and their functions", Parse: parseFunctionList},
				{Name: "load", Arity: -3, Flags: write | DenyOOM, Since: since, Cost: linear, Syntax: "[REPLACE] function-code",
					Summary: "Load a library; returns its name", Parse: parseFunctionLoad},
				{Name: "restore", Arity: -3, Flags: write | DenyOOM, Since: since, Cost: linear,
					Syntax:  "serialized-value [FLUSH | APPEND | REPLACE]",
					Summary: "Load the libraries of a FUNCTION DUMP, all or none", Parse: parseFunctionRestore, Reply: ReplyStored},
				{Name: "stats", Arity: 2, Flags: read, Since: since, Cost: linear,
					Summary: "Count libraries and functions; waits for a running function", Parse: func(r *Request) string {
						return r.readLibraries(writeFunctionStats)
					}},
			}},
	}
}

func parseFunctionFlush(r *Request) string {
	switch {
	case len(r.Args) > 3:
		return "ERR unknown subcommand or wrong number of arguments for '" + string(r.Args[1]) + "'. Try FUNCTION HELP."
	case len(r.Args) == 3 && !Is(r.Args[2], "async") && !Is(r.Args[2], "sync"):
		return "ERR FUNCTION FLUSH only supports SYNC|ASYNC option"
	}
	r.Cmd.Op = statemachine.OpFunctionDelete
	return ""
}

func parseFunctionLoad(r *Request) string {
	last := len(r.Args) - 1
	for _, option := range r.Args[2:last] {
		if !Is(option, "replace") {
			return "ERR Unknown option given: " + Clip(option, 128)
		}
		r.Cmd.Flags = statemachine.FlagReplace
	}
	return r.loadLibraries(r.Args[last:])
}

// loadLibraries makes the command that loads these sources.
func (r *Request) loadLibraries(sources [][]byte) string {
	r.Cmd.Op = statemachine.OpFunctionLoad
	for _, source := range sources {
		lib, err := script.CompileLibrary(source)
		if err != nil {
			return err.Error()
		}
		if r.Env.BelowLevel(statemachine.LuaServerLevel) && !lib.LoadsOnRedis70() {
			return "ERR the top-level code of library '" + lib.Name + "' uses the table server or depends on the Redis version, so older nodes cannot load it; upgrade all nodes"
		}
		names := make([]string, len(lib.Functions))
		for i, f := range lib.Functions {
			names[i] = f.Name
		}
		r.Cmd.Args = append(r.Cmd.Args, []byte(lib.Name), []byte(strings.Join(names, " ")), source)
	}
	return ""
}

// readLibraries builds the command that reads all libraries. reply formats them.
func (r *Request) readLibraries(reply func(*wire.Writer, []*script.Library)) string {
	r.Cmd.Op = statemachine.OpFunctions
	r.Spec = &Spec{Reply: func(_ *Env, w *wire.Writer, res statemachine.Result, _ uint64) {
		all := make([]*script.Library, len(res.Array))
		for i, source := range res.Array {
			var err error
			if all[i], err = script.CompileLibrary(source.Bytes); err != nil {
				w.Error(err.Error())
				return
			}
		}
		reply(w, all)
	}}
	return ""
}

func parseFunctionList(r *Request) string {
	pattern, filtered, withCode := []byte("*"), false, false
	for args := r.Args[2:]; len(args) > 0; args = args[1:] {
		switch {
		case Is(args[0], "withcode") && !withCode:
			withCode = true
		case !Is(args[0], "libraryname") || filtered:
			return "ERR Unknown argument " + Clip(args[0], 128)
		case len(args) == 1:
			return "ERR library name argument was not given"
		default:
			pattern, filtered, args = bytes.ToLower(args[1]), true, args[1:]
		}
	}
	if text := CheckPattern(pattern); text != "" {
		return text
	}
	return r.readLibraries(func(w *wire.Writer, all []*script.Library) {
		all = slices.DeleteFunc(all, func(l *script.Library) bool { return !statemachine.MatchGlob(pattern, strings.ToLower(l.Name)) })
		w.Array(len(all))
		for _, l := range all {
			writeLibrary(w, l, withCode)
		}
	})
}

func writeLibrary(w *wire.Writer, l *script.Library, withCode bool) {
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

func writeFunctionStats(w *wire.Writer, all []*script.Library) {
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
