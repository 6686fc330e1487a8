package statemachine

import (
	"slices"
	"strconv"
)

// OpUserGuard runs an OpUserSet or OpUserDel only if at least one of the listed users still has the given
// version, and answers nil otherwise. It keeps concurrent changes from removing the last administrator.
const OpUserGuard Op = 49 // (encoded command, then name and decimal version of each user); version 0: not stored

func init() {
	register([]operation{
		{op: OpUserGuard, name: "user-guard", level: UserGuardLevel, class: classPlain, least: 3, most: unbounded, frees: true, control: (*Machine).guardUsers},
	})
}

func (m *Machine) guardUsers(c *Command, _ *item, dst []byte) []byte {
	var change Command
	if _, err := decodeKnown(c.Args[0], &change); err != nil || change.Op != OpUserSet && change.Op != OpUserDel || len(c.Args)%2 == 0 {
		return appendError(dst, errSyntax)
	}
	for user := range slices.Chunk(c.Args[1:], 2) {
		var version uint64
		if at, found := m.st.user(string(user[0])); found {
			version = m.st.users[at].Version
		}
		if strconv.FormatUint(version, 10) == string(user[1]) {
			return m.dispatch(&change, dst)
		}
	}
	return appendNil(dst)
}
