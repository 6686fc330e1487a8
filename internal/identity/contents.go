package identity

import (
	"fmt"

	"github.com/google/uuid"
)

// Contents says how much data a node has, so that an operator can choose between two clusters.
type Contents struct {
	Index uint64 `json:"index"` // applied
	Keys  int    `json:"keys"`
}

// SetContents sets the function that reports this node's data to others. It is called on many goroutines, and must
// not call methods of id.
func (id *Identity) SetContents(contents func() Contents) {
	id.mu.Lock()
	defer id.mu.Unlock()
	id.contents = contents
}

// Describe names a cluster with its contents, which are nil if unknown.
func Describe(cluster uuid.UUID, c *Contents) string {
	if c == nil {
		return fmt.Sprintf("cluster %v", cluster)
	}
	keys := "keys"
	if c.Keys == 1 {
		keys = "key"
	}
	return fmt.Sprintf("cluster %v (index %d, %d %s)", cluster, c.Index, c.Keys, keys)
}
