package inventory

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOmittedFieldsAreMarkedAndNeverWritten(t *testing.T) {
	const (
		untracked = `"log": {"format": 1, "role": "changelog", "store": "s"}`
		unstamped = `"log": {"format": 1, "role": "changelog", "store": "s", "partitions": 2}`
		stamped   = `"log": {"format": 1, "role": "changelog", "store": "s", "partitions": 2, "stamp": {"op": "count"}}`
		optional  = `"log": {"format": 1, "role": "changelog", "store": "s", "stamp": {"op": "guard"}}`
		unhashed  = `"by": {"format": 1, "role": "repartition"}`
		hashed    = `"by": {"format": 1, "role": "repartition", "hash": "murmur2"}`
		outline   = `, "outline": {"sub_topologies": []}`
	)
	for writer, c := range map[string]struct {
		store, repartition, more string
		ofStore, ofRepartition   Unknown
	}{
		"535911c": {untracked, unhashed, "",
			Unknown{Grace: true, Usage: true, Watermarks: true, NewFields: true, DroppedFields: true}, Unknown{Usage: true}},
		"5542c78c":                 {unstamped, unhashed, "", Unknown{NewFields: true, DroppedFields: true}, Unknown{Usage: true}},
		"c6150998 and 4587dafa":    {stamped, unhashed, outline, Unknown{}, Unknown{}},
		"610407de":                 {stamped, hashed, outline, Unknown{}, Unknown{}},
		"610407de, optional store": {optional, hashed, outline, Unknown{Grace: true, Usage: true, Watermarks: true}, Unknown{}},
	} {
		t.Run(writer, func(t *testing.T) {
			record := fmt.Sprintf(`{"layout": 1, "read": 0, "by": "", "inputs": null, "topics": {%s, %s}%s}`, c.store, c.repartition, c.more)
			inv, err := decode("inventory", []byte(record))
			require.NoError(t, err)
			require.Equal(t, c.ofStore, inv.Topics["log"].Unknown)
			require.Equal(t, c.ofRepartition, inv.Topics["by"].Unknown)
			written, err := json.Marshal(inv)
			require.NoError(t, err)
			require.JSONEq(t, record, string(written))
		})
	}
}
