package live

import (
	"bytes"
	"io"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func FuzzMetricsText(f *testing.F) {
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		began := time.Unix(0, 0)
		s := viewState{began: began, at: began.Add(time.Second), Subject: Subject{HasWindows: true}}
		v, err := parseSample(bytes.NewReader(data), s.at)
		if err != nil {
			return
		}
		s.health = s.update(v)
		s.panel(80, 24)
		v.printSummary(io.Discard)
	}, []byte(`weir_tasks{state="assigned",worker="1"} 3
weir_restored_records 1200
weir_restore_remaining_records 2100
`), []byte(`weir_records_in_total{topic="in"} 8000
weir_records_out_total{topic="dead"} 12
weir_dead_letters_total{topic="dead"} 12
weir_lag_records{topic="in",partition="0"} 12400
weir_records_dropped_total{operator="counts",reason="late"} NaN
`))
}
