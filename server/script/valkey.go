package script

import (
	"maps"

	"github.com/raftkv/raftkv/server/script/lua"
)

// serverConstants are the fields that Valkey's table server has in addition to those of redis.
// The version is the first release of Valkey, so that scripts assume no later feature.
var serverConstants = map[string]lua.Value{
	"SERVER_NAME": lua.Constant("raftkv"), "VALKEY_VERSION": lua.Constant("7.2.5"), "VALKEY_VERSION_NUM": lua.Number(0x070205),
}

// serverFields returns the fields of the table server, given those of redis.
func serverFields(redis map[string]lua.Value) map[string]lua.Value {
	fields := maps.Clone(redis)
	maps.Copy(fields, serverConstants)
	return fields
}
