package script

import (
	"math"
	"strings"

	"github.com/raftkv/raftkv/internal/floattext"
	"github.com/raftkv/raftkv/resp"
	"github.com/raftkv/raftkv/server/script/lua"
)

// RedisVersion is the version of Redis that raftkv reports, to scripts and to clients.
const RedisVersion = "7.4.7"

const redisVersionNum = 0x00070407

// redisFields returns the fields of the table redis.
func redisFields(s *lua.State) map[string]lua.Value {
	fields := map[string]lua.Value{"REDIS_VERSION": lua.Constant(RedisVersion)}
	for _, name := range sortedKeys(redisFunctions) {
		fields[name] = lua.Of(s.Native(redisFunctions[name]))
	}
	for name, n := range map[string]float64{
		"REDIS_VERSION_NUM": redisVersionNum, "LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3,
	} {
		fields[name] = lua.Number(n)
	}
	return fields
}

// sharedTable returns a read-only table that all states may use.
func sharedTable(s *lua.State, fields map[string]lua.Value) lua.Value {
	t := s.NewTable(0, 0)
	for _, name := range sortedKeys(fields) {
		t.Set(s, lua.Constant(name), fields[name])
	}
	t.Freeze(s)
	t.Share(s)
	return lua.Of(t)
}

var redisFunctions = map[string]lua.Native{
	"call":  func(t *lua.Thread, args []lua.Value) []lua.Value { return call(t, args, true) },
	"pcall": func(t *lua.Thread, args []lua.Value) []lua.Value { return call(t, args, false) },
	"error_reply": func(t *lua.Thread, args []lua.Value) []lua.Value {
		text, ok := lua.Arg(args, 1).Text()
		if len(args) != 1 || !ok {
			return t.One(errorTable(t, "ERR wrong number or type of arguments"))
		}
		text, _, _ = strings.Cut(text, "\x00")
		return t.One(errorTable(t, withCode(strings.TrimPrefix(text, "-"))))
	},
	"status_reply": func(t *lua.Thread, args []lua.Value) []lua.Value {
		if _, ok := lua.Arg(args, 1).Text(); len(args) != 1 || !ok {
			return t.One(errorTable(t, "ERR wrong number or type of arguments"))
		}
		return t.One(single(t, nameOK, args[0]))
	},
	"sha1hex": func(t *lua.Thread, args []lua.Value) []lua.Value {
		if len(args) != 1 {
			throw(t, "ERR wrong number of arguments")
		}
		text, _ := args[0].ToText()
		t.Spend(len(text) / 16)
		return t.One(t.String(SHA([]byte(text))))
	},
	"log": writeLog,
	"setresp": func(t *lua.Thread, args []lua.Value) []lua.Value {
		if len(args) != 1 {
			throw(t, "ERR redis.setresp() requires one argument.")
		}
		version, _ := args[0].ToNumber()
		if v := int(version); v != 2 && v != 3 {
			throw(t, "ERR RESP version must be 2 or 3.")
		}
		t.Host.(*run).resp = int(version)
		return nil
	},
	"set_repl": func(t *lua.Thread, args []lua.Value) []lua.Value {
		if len(args) != 1 {
			throw(t, "ERR redis.set_repl() requires one argument.")
		}
		if f, _ := args[0].ToNumber(); int(f)&^3 != 0 {
			throw(t, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
		}
		return nil // every write is replicated
	},
	"replicate_commands": func(t *lua.Thread, _ []lua.Value) []lua.Value { return t.One(lua.True) },
	"breakpoint":         func(t *lua.Thread, _ []lua.Value) []lua.Value { return t.One(lua.False) },
	"debug":              func(*lua.Thread, []lua.Value) []lua.Value { return nil },
	"acl_check_cmd": func(t *lua.Thread, args []lua.Value) []lua.Value {
		command, fault := arguments(t, args)
		if fault != "" {
			throw(t, fault)
		}
		permitted, known := true, true
		if p, ok := t.Host.(*run).host.(Permitter); ok {
			permitted, known = p.Permitted(command)
		}
		if !known {
			throw(t, "ERR Invalid command passed to redis.acl_check_cmd()")
		}
		return t.One(lua.Bool(permitted))
	},
}

// single makes a table with one field.
func single(t *lua.Thread, name, v lua.Value) lua.Value {
	tb := t.NewTable(0, 1)
	tb.Set(t.State, name, v)
	return lua.Of(tb)
}

func errorTable(t *lua.Thread, text string) lua.Value { return single(t, nameErr, t.String(text)) }

// throw raises an error as the functions of redis do: a table with its text.
func throw(t *lua.Thread, text string) { t.Throw(errorTable(t, text)) }

// withCode gives an error a code if it has none: it is what stands before the first blank.
func withCode(text string) string {
	if !strings.Contains(text, " ") {
		text = "ERR " + text
	}
	return strings.TrimRight(text, "\r\n")
}

// arguments makes a command of what a script gave.
func arguments(t *lua.Thread, args []lua.Value) (command [][]byte, fault string) {
	if len(args) == 0 {
		return nil, "ERR Please specify at least one argument for this redis lib call"
	}
	command = make([][]byte, len(args))
	size := 0
	for i, a := range args {
		if n, ok := a.Number(); ok {
			command[i] = []byte(numberArgument(n))
		} else if text, ok := a.Text(); ok {
			command[i] = []byte(text)
		} else {
			return nil, "ERR Lua redis lib command arguments must be strings or integers"
		}
		size += len(command[i]) + 24
	}
	t.Spend(size / 64)
	return command, ""
}

// numberArgument formats a number for a command. Unlike in a reply, zero has no sign and NaN has one.
func numberArgument(n float64) string {
	switch {
	case n == 0:
		return "0"
	case math.IsNaN(n):
		return lua.FormatNumber(n, 17)
	}
	return floattext.Format(n)
}

// callSteps is what a command costs, besides what it brings.
const callSteps = 50

func call(t *lua.Thread, args []lua.Value, raise bool) []lua.Value {
	command, fault := arguments(t, args)
	if fault != "" {
		v := errorTable(t, fault)
		if raise {
			t.Throw(v)
		}
		return t.One(v)
	}
	t.Spend(callSteps)
	r := t.Host.(*run)
	r.calling = true
	reply := r.host.Call(command, r.resp)
	r.calling = false
	v := fromReply(t, reply, r.resp)
	if raise && reply.Kind == resp.KindError {
		t.Throw(v)
	}
	return t.One(v)
}

func writeLog(t *lua.Thread, args []lua.Value) []lua.Value {
	if len(args) < 2 {
		throw(t, "ERR redis.log() requires two arguments or more.")
	}
	level, ok := args[0].ToNumber()
	if !ok {
		throw(t, "ERR First argument must be a number (log level).")
	}
	if level = math.Trunc(level); !(level >= 0 && level <= 3) {
		throw(t, "ERR Invalid log level.")
	}
	var b []byte
	for i, a := range args[1:] {
		if text, ok := a.ToText(); ok {
			if i > 0 {
				b = t.Append(b, " ")
			}
			b = t.Append(b, text)
		}
	}
	t.Host.(*run).host.Log(int(level), string(b))
	return nil
}

// protectedCall is the global pcall. Of an error that is a table with a text it returns
// the text, as before errors were tables.
func protectedCall(t *lua.Thread, args []lua.Value) []lua.Value {
	if len(args) == 0 {
		return t.Many(lua.False, t.String("attempt to call a boolean value"))
	}
	var out []lua.Value
	err := t.Catch(func() { out = t.Call(args[0], args[1:]...) })
	if err == nil {
		return t.Prepend(lua.True, out)
	}
	tb := err.Value.Table()
	if tb == nil {
		return t.Many(lua.False, err.Value)
	}
	field := tb.Field(t.State, nameErr)
	if _, ok := field.ToText(); ok {
		return t.Many(lua.False, field)
	}
	return t.Many(lua.False, err.Value, field) // which Redis leaves behind
}
