package resp

import (
	"strconv"
	"strings"

	"github.com/raftkv/raftkv/node"
	"github.com/raftkv/raftkv/statemachine"
)

// memory returns the size of the data and its limit as this node has applied them.
func (s *Server) memory() statemachine.Memory {
	if s.cfg.Memory == nil {
		return statemachine.Memory{}
	}
	return s.cfg.Memory()
}

// addMaxMemory adds maxmemory or maxmemory-policy to an OpMaxMemory. It returns why the value is invalid, or "".
func addMaxMemory(c *statemachine.Command, name, value string) string {
	value = strings.ToLower(value)
	if name == "maxmemory-policy" {
		policy, ok := statemachine.ParsePolicy(value)
		if !ok {
			return "argument(s) must be one of the following: volatile-lru, volatile-lfu, volatile-random, volatile-ttl, allkeys-lru, allkeys-lfu, allkeys-random, noeviction"
		}
		c.Seq, c.Flags = uint64(policy), c.Flags|statemachine.FlagPolicy
		return ""
	}
	digits := strings.TrimRight(value, "kmgb")
	unit := map[string]int64{"": 1, "b": 1, "k": 1e3, "kb": 1 << 10, "m": 1e6, "mb": 1 << 20, "g": 1e9, "gb": 1 << 30}[value[len(digits):]]
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil || unit == 0 || int64(n) > statemachine.MaxMemoryBytes/unit {
		return "argument must be a memory value"
	}
	c.Num, c.Flags = int64(n)*unit, c.Flags|statemachine.FlagBytes
	return ""
}

// setMaxMemory commits an OpMaxMemory. If that fails, it writes the error and returns false.
func (c *conn) setMaxMemory(cmd statemachine.Command) bool {
	_, text, ok := c.await(node.Write, statemachine.AppendCommand(nil, cmd))
	if !ok {
		text = outcomeText(node.Unknown, c.ctx.Err(), false)
	}
	if text != "" {
		c.w.Error(text)
		return false
	}
	// CONFIG GET answers from this node's state. A linearizable read waits until that has the change.
	c.await(node.Read, statemachine.AppendCommand(nil, statemachine.Command{Op: statemachine.OpDBSize}))
	return true
}
