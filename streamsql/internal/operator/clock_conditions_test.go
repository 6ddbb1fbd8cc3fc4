package operator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/expr"
	"github.com/weirstream/weir/streamsql/internal/value"
)

func TestNextChangeFindsEveryChangeAroundTheEndsOfMonths(t *testing.T) {
	const step = 6 * 3600_000
	instant := value.Type{Kind: value.TimestampTZ}
	at := func(ms int64) value.Value { return value.NewTimestamp(instant.Kind, ms*1000) }
	first := time.Date(2026, 1, 25, 0, 0, 0, 0, time.UTC).UnixMilli()
	for i := range 12 {
		op, months := []string{"<", "<=", ">", ">="}[i%4], int32(i/4-1)
		interval := expr.Const(value.NewInterval(months, 0, step*1000), value.Type{Kind: value.Interval})
		moved, err := expr.Call("+", expr.Column(1, instant), interval)
		require.NoError(t, err)
		comparison, err := expr.Call(op, expr.Column(0, instant), moved)
		require.NoError(t, err)
		eval, conditions := expr.Compile(comparison), clockConditions{{Op: op, Months: months, Micros: step * 1000}}
		for ms := first; ms < first+280*step; ms += 3 * step {
			row, now := value.Row{at(ms)}, ms-150*step
			holds, next := conditions.hold(row, now), conditions.nextChange(row, now)
			for ; now < ms+150*step; now += step {
				for _, probe := range []int64{now, now + 1} {
					if probe == next {
						holds, next = !holds, conditions.nextChange(row, probe)
					}
					if want, _ := eval(value.Row{row[0], at(probe)}); want.Bool() != holds {
						t.Fatalf("%s %s %s + %d months 6 hours is not %t", row[0], op, at(probe), months, holds)
					}
				}
			}
		}
	}
}
