package migrate

import (
	"fmt"

	"github.com/raftkv/raftkv/cmd/raftkv/internal/bulk"
	"github.com/raftkv/raftkv/internal/rdb"
)

// librarySet merges the function libraries of several shards. It maps their names to their code.
type librarySet map[string]string

// add reports whether a library is new. Two versions of one library are an error.
func (s librarySet) add(r *rdb.Record) (bool, error) {
	code := string(r.Elements[0])
	name := code // if it does not load, which bulk.Check reports
	if lib, err := bulk.CompileLibrary(r); err == nil {
		name = lib.Name
	}
	old, seen := s[name]
	if seen && old != code {
		return false, fmt.Errorf("the primaries of the Redis Cluster have different versions of the function library %q; load the same one on all", name)
	}
	s[name] = code
	return !seen, nil
}

// syncFunctions replaces the cluster's function libraries by those of the source, once all of them load.
func (m *migration) syncFunctions() error {
	if !m.Selection.All() {
		return nil
	}
	var all []*rdb.Record
	seen := librarySet{}
	for _, sh := range m.shards {
		libraries, refusal, err := sh.source.functions()
		if err != nil {
			return err
		}
		if refusal != "" {
			if sh.source.exact { // older servers have no functions
				m.Event("warning: function libraries may be missing, because the source does not list them: %s", refusal)
			}
			return nil
		}
		for _, r := range libraries {
			if _, err := bulk.CompileLibrary(r); err != nil {
				return fmt.Errorf("the cluster cannot hold %w", err)
			}
			if fresh, err := seen.add(r); err != nil {
				return err
			} else if fresh {
				all = append(all, r)
			}
		}
	}
	m.writer.Command(0, []byte("FUNCTION"), []byte("FLUSH"))
	for _, r := range all {
		if err := m.writer.Put(r); err != nil {
			return err
		}
	}
	return nil
}
