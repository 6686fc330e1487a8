package migrate

import (
	"slices"
	"strings"
	"testing"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/resp"
)

// keyspaceReplies answers the pipeline of migration.keyspace.
type keyspaceReplies struct {
	dbsize int64
	info   string
}

func (r keyspaceReplies) Run(int, *bulk.Pipeline) ([]resp.Value, error) {
	size := resp.Value{Kind: resp.KindInt, Int: r.dbsize}
	return []resp.Value{size, {Kind: resp.KindBulk, Bytes: []byte(r.info)}, size}, nil
}

// Verification would find nothing to compare, and report success for no keys.
func TestSourceThatHidesItsDatabasesIsNotTakenForEmpty(t *testing.T) {
	whole, sharded := migration{}, migration{topology: topology{owner: []int{0}}}
	oneDB := migration{Config: Config{Selection: bulk.Selection{OneDB: true, DB: 2}}}
	for _, hidden := range []keyspaceReplies{{3, ""}, {0, ""}, {3, "# Keyspace\r\n"}} {
		if dbs, _, err := whole.keyspace(hidden); err == nil || !strings.Contains(err.Error(), "--db") {
			t.Errorf("%+v: databases %v, error %v", hidden, dbs, err)
		}
		if dbs, _, err := sharded.keyspace(hidden); err != nil || !slices.Equal(dbs, []int{0}) {
			t.Errorf("%+v, Redis Cluster: databases %v, error %v", hidden, dbs, err)
		}
		if dbs, _, err := oneDB.keyspace(hidden); err != nil || !slices.Equal(dbs, []int{2}) {
			t.Errorf("%+v, --db 2: databases %v, error %v", hidden, dbs, err)
		}
	}
	if dbs, _, err := whole.keyspace(keyspaceReplies{0, "# Keyspace\r\n"}); err != nil || dbs != nil {
		t.Errorf("empty source: databases %v, error %v", dbs, err)
	}
	if dbs, _, err := oneDB.keyspace(keyspaceReplies{3, "# Keyspace\r\ndb0:keys=3\r\n"}); err != nil || dbs != nil {
		t.Errorf("empty database: databases %v, error %v", dbs, err)
	}
}
