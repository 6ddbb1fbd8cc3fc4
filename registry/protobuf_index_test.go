package registry_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/registry/internal/shop"
)

func TestMessageIndexesCountOnlyDeclaredMapEntries(t *testing.T) {
	s := newServer(t)
	for index, labels := range []string{
		`map<string, string> labels = 1;`,
		`repeated LabelsEntry labels = 1; message LabelsEntry { option map_entry = true; string key = 1; string value = 2; }`,
	} {
		id := s.add("t-value", sr.TypeProtobuf, `syntax = "proto3"; package shop; message Order {`+labels+`message Line { string item = 1; } }`)
		header, err := new(sr.ConfluentHeader).AppendEncode(nil, id, []int{0, index})
		require.NoError(t, err)
		line, err := decode(t, registry.Protobuf[*shop.Order_Line](s.open()), append(header, "\x0a\x03tea"...))
		require.NoError(t, err, labels)
		require.Equal(t, "tea", line.Item)
	}
}
