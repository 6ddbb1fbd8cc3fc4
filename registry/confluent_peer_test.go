package registry_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/operator"
	"github.com/weirstream/weir/internal/test/kit/confluent"
	"github.com/weirstream/weir/serde"
)

type (
	peer        = confluent.Peer
	peerRequest = confluent.Request
)

func startPeer(t *testing.T, s *server) *peer { return confluent.Start(t, "http://"+s.addr) }

// exchange sends values to the peer with writer, and has the peer serialize request.Write for reader. It returns what the
// peer and the reader decoded.
func exchange[T any](t *testing.T, p *peer, request peerRequest, writer, reader serde.Serde[T], values []T) (theirs []any, ours []T) {
	t.Helper()
	prepare(t, writer, request.Topic+"-weir")
	for _, v := range values {
		data, err := writer.Append(nil, v)
		require.NoError(t, err, request.Schema)
		request.Read = append(request.Read, data)
	}
	response := p.Call(t, request)
	require.NoError(t, prepareRead(t, reader, request.Topic), request.Schema)
	for _, w := range response.Written {
		require.Equal(t, request.Header, len(w.Headers) == 1)
		v, err := decode(t, reader, operator.SchemaHeadersOf(nil, reader).Value(&kgo.Record{Value: w.Value, Headers: w.Headers}))
		require.NoError(t, err, request.Schema)
		ours = append(ours, v)
	}
	return response.Read, ours
}
