package bulk

import (
	"fmt"
	"strings"

	"github.com/raftkv/raftkv/internal/rdb"
	"github.com/raftkv/raftkv/statemachine"
)

// Key is a key in its database.
type Key struct {
	DB   int    `json:"db"`
	Name string `json:"key"`
}

// Selection chooses keys by database and name. The zero value chooses all keys and the function libraries.
type Selection struct {
	OneDB bool // only keys of DB
	DB    int
	Match string // a glob
}

// String returns the flags that make the selection, in ASCII.
func (s Selection) String() (flags string) {
	if s.OneDB {
		flags = fmt.Sprintf("--db %d ", s.DB)
	}
	if s.Match != "" {
		flags += fmt.Sprintf("--match %+q", s.Match)
	}
	return strings.TrimSpace(flags)
}

// All reports whether nothing is left out.
func (s Selection) All() bool { return s == Selection{} }

// HasDB reports whether keys of a database can be selected.
func (s Selection) HasDB(db int) bool { return !s.OneDB || db == s.DB }

// Has reports whether a key is selected.
func (s Selection) Has(k Key) bool {
	return s.HasDB(k.DB) && (s.Match == "" || statemachine.MatchGlob([]byte(s.Match), k.Name))
}

// HasRecord reports whether a record is selected.
func (s Selection) HasRecord(r *rdb.Record) bool {
	return s.All() || r.Kind != rdb.Function && s.Has(Key{r.DB, string(r.Key)})
}
