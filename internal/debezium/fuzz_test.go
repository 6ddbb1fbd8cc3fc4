package debezium

import (
	"testing"
	"time"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzChangeEvent(f *testing.F) {
	type row struct {
		ID    int64     `json:"id"`
		Price float64   `json:"price"`
		At    time.Time `json:"at"`
	}
	const event = `{"op":"u","after":{"id":1,"price":"BNI=","at":1700000000},"source":{"ts_ms":1,"file":"log.03","pos":4,"row":0},"ts_ms":2}`
	const columns = `[{"field":"id","type":"int64"},{"field":"at","type":"int64","name":"io.debezium.time.MicroTimestamp"},` +
		`{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}]`
	fuzztest.Decoder(f, func(_ *testing.T, data []byte) {
		_, _ = newEventSerde[row]().Decode(data)
		_, _, _ = new(Parser).Event(data)
		_, _ = ParseKey(data)
		_, _ = decodePosition(data)
	}, []byte(event), []byte(`{"schema":{"fields":[{"field":"after","type":"struct","fields":`+columns+`}]},"payload":`+event+`}`),
		[]byte(`{"schema":{"fields":`+columns+`},"payload":{"id":1}}`), []byte("\x02\x04\x06\x08log"))
}
