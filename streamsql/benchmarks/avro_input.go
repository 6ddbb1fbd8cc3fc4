package main

import (
	"encoding/binary"
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/streamsql/internal/bind"
	"github.com/weirstream/weir/streamsql/internal/format"
	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// An avroInput converts the input of one run to Avro, with nullable fields and logical timestamps.
type avroInput struct {
	registry *srfake.Registry
	topics   map[string]avroTopic
}

type avroTopic struct {
	*plan.Table
	schemaID int
	rows     *value.Decoder
}

func newAvroInput(q query, id string) *avroInput {
	a := &avroInput{srfake.New(), map[string]avroTopic{}}
	for i, n := range valid(bind.File("job.sql", q.script(id), bind.Environment{})).Nodes {
		if t, ok := n.(*plan.Table); ok {
			a.registry.SeedSchema(t.Topic+"-value", 1, i+1, sr.Schema{Schema: format.AvroSchema(t.Topic, t.Columns)})
			a.topics[strings.TrimPrefix(t.Topic, id+"-")] = avroTopic{t, i + 1, value.NewDecoder(t.Columns)}
		}
	}
	return a
}

// valid is for the results of the built-in queries and events.
func valid[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (a *avroInput) environment() []string {
	return []string{format.RegistryVariable + "=" + a.registry.URL()}
}

func (a *avroInput) script(forJSON string) string {
	var edits []string
	for _, t := range a.topics {
		edits = append(edits, "'"+t.Topic+"'", "'"+t.Topic+"', format = 'avro'")
	}
	return strings.NewReplacer(edits...).Replace(forJSON)
}

func (a *avroInput) encode(events iter.Seq[event]) iter.Seq[event] {
	return func(yield func(event) bool) {
		events(func(e event) bool {
			t := a.topics[e.topic]
			row := valid(t.rows.Decode(e.value))
			e.value = binary.BigEndian.AppendUint32(make([]byte, 1, len(e.value)), uint32(t.schemaID))
			for i, c := range t.Columns {
				e.value = valid(value.AppendAvro(e.value, c.Type, row[i]))
			}
			return yield(e)
		})
	}
}
