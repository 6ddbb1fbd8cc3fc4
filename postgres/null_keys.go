package postgres

import (
	"fmt"
	"slices"
	"strings"
)

// A nullPattern lists the fields of a key that are NULL. Each pattern has its own DELETE, because IS NOT DISTINCT FROM uses no index.
type nullPattern []int

func isNull(value []byte) bool { return value[0] == 0xff }

// noteNulls records the pattern of a deleted key, if it has a NULL.
func (b *batch) noteNulls(key []byte) {
	var nulls nullPattern
	for i := 0; len(key) > 0; i++ {
		if isNull(key) {
			nulls = append(nulls, i)
		}
		key = key[valueSize(key):]
	}
	if nulls != nil && !slices.ContainsFunc(b.nullPatterns, func(p nullPattern) bool { return slices.Equal(p, nulls) }) {
		b.nullPatterns = append(b.nullPatterns, nulls)
	}
}

// deleteByPattern returns the PL/pgSQL code that applies the tombstone r, whichever pattern of the batch it has.
func (b *batch) deleteByPattern() string {
	if len(b.nullPatterns) == 0 {
		return b.deleteRow(nil)
	}
	var branches []string
	for _, nulls := range b.nullPatterns {
		tests := make([]string, b.key)
		for i := range tests {
			tests[i] = fmt.Sprintf("(r.c%d IS NULL) = %t", i, slices.Contains(nulls, i))
		}
		branches = append(branches, strings.Join(tests, " AND ")+" THEN "+b.deleteRow(nulls))
	}
	return "IF " + strings.Join(branches, "; ELSIF ") + "; ELSE " + b.deleteRow(nil) + "; END IF"
}
