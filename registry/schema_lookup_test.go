package registry_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/registry/internal/fake"
	"github.com/weirstream/weir/serde"
)

type wrapped struct {
	Paid Paid `avro:"paid"`
}

// addWrapped registers the schema of wrapped in a context such as ":.sales:", with an unqualified reference.
func addWrapped(s *server, context string) (id int) {
	s.add(context+"paid", sr.TypeAvro, named("Paid", field("id", `"string"`)))
	return s.add(context+"t-value", sr.TypeAvro, named("wrapped", field("paid", `"Paid"`)),
		sr.SchemaReference{Name: "Paid", Subject: "paid", Version: 1})
}

func TestSoftDeletedReferenceIsReadable(t *testing.T) {
	s := newServer(t)
	id := addWrapped(s, "")
	for _, subject := range []string{"t-value", "paid"} {
		_, err := s.client().DeleteSubject(t.Context(), subject, sr.SoftDelete)
		require.NoError(t, err)
	}
	values := registry.Avro[wrapped](s.open())
	require.NoError(t, prepareRead(t, values, "t"))
	requireDecodes(t, values, withID(id, []byte("\x02p")), wrapped{Paid{"p"}})
	require.NoError(t, prepareWrite(t, values, "t"))
}

func TestSchemaContexts(t *testing.T) {
	s := newServer(t)
	s.add("paid", sr.TypeAvro, `"int"`) // the default context has the same subject and IDs, with other schemas
	s.add("other", sr.TypeAvro, `"long"`)
	id := addWrapped(s, ":.sales:")
	require.Equal(t, 2, id)
	client, err := sr.NewClient(sr.URLs(s.addr), sr.DefaultSchemaContext(".sales"))
	require.NoError(t, err)
	for _, r := range []*registry.Registry{registry.Open(client), s.open()} {
		values := registry.Avro[wrapped](r)
		require.NoError(t, prepareRead(t, values, "t"))
		requireDecodes(t, values, withID(id, []byte("\x02p")), wrapped{Paid{"p"}})
		requireDecodes(t, values, append(guidOf(t, s, ":.sales:t-value"), "\x02p"...), wrapped{Paid{"p"}})
	}
	orders := registry.Avro[order](registry.Open(client, registry.Compatibility(sr.CompatFull)))
	requireDecodes(t, orders, encode(t, orders, "out", order{"a", 1}), order{"a", 1})
	require.True(t, s.SubjectExists(":.sales:out-value"))
	require.False(t, s.SubjectExists("out-value"))
}

func TestGUIDOnRegistryWithoutGUIDs(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.Dialect = fake.Karapace
	requireRejects(t, registry.Avro[order](s.open()), append([]byte{1}, make([]byte, 20)...), "does not support schema GUIDs")
}

func TestResponseSizeIsLimited(t *testing.T) {
	s := newServer(t)
	s.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		for chunk := make([]byte, 1<<20); ; {
			if _, err := w.Write(chunk); err != nil {
				return true
			}
		}
	})
	client, err := sr.NewClient(sr.URLs(s.addr), sr.HTTPClient(&http.Client{})) // without a timeout
	require.NoError(t, err)
	err = prepareRead(t, registry.Avro[order](registry.Open(client)), "t")
	require.ErrorContains(t, err, "larger than 16 MiB")
	var temporary *serde.TemporaryError
	require.False(t, errors.As(err, &temporary))
}

func TestOpenKeepsTLSAndCredentials(t *testing.T) {
	secure := httptest.NewTLSServer(fake.New(srfake.WithAuth("Bearer token")).Handler())
	defer secure.Close()
	roots := x509.NewCertPool()
	roots.AddCert(secure.Certificate())
	client, err := sr.NewClient(sr.URLs(secure.URL), sr.BearerToken("token"), sr.DialTLSConfig(&tls.Config{RootCAs: roots}))
	require.NoError(t, err)
	prepare(t, registry.Avro[order](registry.Open(client)), "t")
}
