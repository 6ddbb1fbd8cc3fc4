package pgoracle

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamsql/internal/format"
)

var schemasByGUID sync.Map

// SchemaPrefix makes a schema known to the Registry, and returns the start of its records. That depends only on the schema, so a seed
// has the same keys and partitions in every process.
func SchemaPrefix(kind sr.SchemaType, text string) string {
	sum := sha256.Sum256([]byte(text))
	schemasByGUID.Store(hex.EncodeToString(sum[:16]), sr.Schema{Type: kind, Schema: text})
	return "\x01" + string(sum[:16])
}

// Registry starts the schema registry of all jobs in the process.
var Registry = sync.OnceValue(func() *srfake.Registry {
	r := srfake.New(srfake.WithGlobalCompat(sr.CompatNone))
	r.Intercept(func(w http.ResponseWriter, request *http.Request) bool {
		schema, ok := schemasByGUID.Load(strings.ReplaceAll(path.Base(request.URL.Path), "-", ""))
		return ok && json.NewEncoder(w).Encode(schema) == nil
	})
	_ = os.Setenv(format.RegistryVariable, r.URL()) // the name is valid
	return r
})

var avroResults = sync.OnceValue(func() serde.Serde[json.RawMessage] {
	client, _ := sr.NewClient(sr.URLs(Registry().URL())) // it has a URL
	return registry.AsJSON(registry.Open(client), sr.TypeAvro)
})

// asJSON converts a row of a view if it is Avro.
func asJSON(row []byte) ([]byte, error) {
	if len(row) == 0 || row[0] != 0 {
		return row, nil
	}
	for {
		if text, err := avroResults().Decode(row); !errors.As(err, new(*serde.TemporaryError)) {
			return text, err
		}
	}
}
