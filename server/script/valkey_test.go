package script

import (
	"strings"
	"testing"
	"time"
)

// The replies are those of Valkey 9.1, except for the name and versions of the server.
func TestServerTableAndClock(t *testing.T) {
	for source, want := range map[string]string{
		"return server.call('set', 'k', 'v')":                                           "+OK\r\n",
		"for k, v in pairs(redis) do assert(server[k] == v, k) end return 1":            ":1\r\n",
		"return {server.SERVER_NAME, server.VALKEY_VERSION, server.VALKEY_VERSION_NUM}": "*3\r\n$6\r\nraftkv\r\n$5\r\n7.2.5\r\n:459269\r\n",
		"return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}":                         "*2\r\n$5\r\n7.4.7\r\n:459783\r\n",
		"return tostring(os.clock())":                                                   "$8\r\n1.500001\r\n",
		"local s = {} for k in pairs(os) do s[#s+1] = k end return s":                   "*1\r\n$5\r\nclock\r\n",
		"return os.time()": "-ERR user_script:1: attempt to call field 'time' (a nil value)",
		"os.clock = 1":     "-ERR user_script:1: Attempt to modify a readonly table",
		"server.call = 1":  "-ERR user_script:1: Attempt to modify a readonly table",
	} {
		r := Run{Clock: func() time.Duration { return 1500001999 * time.Nanosecond }}
		if got := eval(new(Engine), source, r, &store{keys: map[string]string{}}); !strings.HasPrefix(got, want) {
			t.Errorf("%s\n got %q\nwant %q", source, got, want)
		}
	}
}

func TestLibrariesOfValkey(t *testing.T) {
	f := function(t, "local name = server.SERVER_NAME server.register_function('g', function() return {name, os.clock(), server.sha1hex('')} end)", "")
	got := new(Engine).Run(f, Run{Clock: func() time.Duration { return 3 * time.Second }}, new(store))
	if len(got.Array) != 3 || got.Array[0].Text() != "raftkv" || got.Array[1].Int != 3 || got.Array[2].Text() != SHA(nil) {
		t.Errorf("got %+v", got)
	}
	// Every node runs the top-level code, at different times: it must see no clock.
	_, err := CompileLibrary([]byte("#!lua name=lib\nlocal began = os.clock() redis.register_function('f', function() end)"))
	if err == nil || !strings.Contains(err.Error(), "nonexistent global variable 'os'") {
		t.Errorf("top-level code that reads the clock: %v", err)
	}
}

func TestLoadsOnRedis70(t *testing.T) {
	for top, want := range map[string]bool{
		"redis.register_function('f', function() return server.call('ping'), os.clock() end)":                                             true,
		"local v = redis.REDIS_VERSION redis.register_function('f', function() return v end)":                                             true,
		"server.register_function('f', function() end)":                                                                                   false,
		"redis.register_function('f' .. redis.REDIS_VERSION_NUM, function() end)":                                                         false,
		"redis.register_function{function_name='f', callback=function() end, flags={redis.REDIS_VERSION > '7.2' and 'no-writes' or nil}}": false,
	} {
		lib, err := CompileLibrary([]byte("#!lua name=lib\n" + top))
		if err != nil {
			t.Fatal(err)
		}
		if got := lib.LoadsOnRedis70(); got != want {
			t.Errorf("%s: %v, want %v", top, got, want)
		}
	}
}
