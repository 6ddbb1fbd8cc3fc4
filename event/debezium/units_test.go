package debezium_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/event/debezium"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestChangedUnitOfABareCountIsRefusedAfterARestart(t *testing.T) {
	const scales, times = "scale 2 to scale 4", "milliseconds to microseconds"
	array := func(items string) string { return `"type":"array","items":{` + items + `}` }
	for _, c := range []struct{ field, before, after, value, want string }{
		{"bytes", decimalType(2), decimalType(4), unscaled(1250), scales},
		{"text", decimalType(2), decimalType(4), unscaled(1250), scales},
		{"money", decimalType(2), decimalType(4), unscaled(1250), scales},
		{"int", timeType("Timestamp"), timeType("MicroTimestamp"), "1500", times},
		{"int", typed("int64"), timeType("MicroTimestamp"), "1500", "a type without a unit to microseconds"},
		{"int", typed("int64"), timeType("MicroDuration"), "1500", "a type without a unit to microseconds"},
		{"float", timeType("Date"), typed("int64"), "1500", "days to a type without a unit"},
		{"text", typed("string"), decimalType(2), unscaled(1250), "a type without a unit to scale 2"},
		{"number", timeType("Date"), timeType("Timestamp"), "1500", "days to milliseconds"},
		{"list", array(timeType("Time")), array(timeType("MicroTime")), "[1500]", times},
	} {
		d := everyTypeDriver(t)
		send(d, 0, `{"id":1}`, creation(column{c.field, c.before, c.value}))
		send(d, 0, `{"id":1}`, creation(column{"float", timeType("Date"), "1"})) // another column
		restarted := stream.New("app")
		debezium.Table[int64, everyType](restarted, "db.t")
		d.Restore(restarted)
		err := d.Fails(func() { send(d, 0, `{"id":1}`, creation(column{c.field, c.after, c.value})) })
		require.ErrorContains(t, err, "column "+c.field+" has changed from "+c.want)
	}
}

func withDeadLetters() *stream.Topology {
	top := stream.New("app")
	debezium.Table[int64, row](top, "db.t", stream.OnError(stream.DeadLetter("dead")))
	return top
}

func TestChangedUnitIsRefusedByTasksWithoutRows(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		d := streamtest.New(t, withDeadLetters(), streamtest.Partitions(4))
		send(d, 0, `{"id":100}`, creation(column{"data", decimalType(2), unscaled(1250)}))
		if restarts {
			d.Restore(withDeadLetters(), streamtest.Partitions(4))
		}
		for id := range 12 {
			send(d, id%4, fmt.Sprintf(`{"id":%d}`, id), creation(column{"data", decimalType(4), unscaled(125000)}))
		}
		require.Equal(t, 12, len(d.ReceivedBytes("dead")))
	}
}

func TestChangedUnitFollowsTheErrorPolicyAfterARestore(t *testing.T) {
	d := streamtest.New(t, withDeadLetters(), streamtest.Partitions(3))
	send(d, 0, `{"id":1}`, creation(column{"data", decimalType(2), unscaled(1)}))
	d.Restore(withDeadLetters(), streamtest.Partitions(1))
	for _, key := range []string{`{"id":1}`, `{"id":2}`} {
		send(d, 0, key, creation(column{"data", decimalType(4), unscaled(100)}))
	}
	require.Len(t, d.ReceivedBytes("dead"), 2)
	require.Equal(t, map[int64]row{1: {Data: []byte{1}}}, maps.Collect(d.Store[int64, row]("db.t")))
}

func TestUnitIsCheckedOnlyWhereItIsLost(t *testing.T) {
	type key struct{ Day int64 }
	top := stream.New("app")
	debezium.Table[key, struct{ Numeric json.RawMessage }](top, "db.t")
	d := streamtest.New(t, top)
	create := func(c column) { send(d, 0, `{"day":0}`, creation(c)) }
	for _, scale := range []int{2, 4} {
		create(column{"numeric", decimalType(scale), "12.5"})
		create(column{"unread", decimalType(scale), unscaled(1)})
	}
	create(column{"day", timeType("Date"), "0"})
	require.ErrorContains(t, d.Fails(func() { create(column{"day", timeType("Timestamp"), "0"}) }), "column day has changed")
}

// opaqueRow hides which columns it reads.
type opaqueRow struct{ Size int }

func (r *opaqueRow) UnmarshalJSON(src []byte) error {
	r.Size = len(src)
	return nil
}

func tableOf[K, V any]() *stream.Topology {
	top := stream.New("app")
	debezium.Table[K, V](top, "db.t")
	return top
}

func TestChangedUnitIsRefusedInEveryFormOfKeyAndRow(t *testing.T) {
	type record struct{ key, value string }
	inRow := func(c column) record { return record{`{"id":1}`, creation(c)} }
	inKey := func(c column) record { return record{wrapped(c), `{"op":"c","after":{}}`} }
	inBareKey := func(c column) record { return record{wrapped(column{c.name, "", c.value}), creation(c)} }
	inDelete := func(c column) record { return record{wrapped(c), `{"op":"d"}`} }
	inTombstone := func(c column) record { return record{wrapped(c), ""} }
	scales := [2]column{{"c", decimalType(2), unscaled(1250)}, {"c", decimalType(4), unscaled(125000)}}
	times := [2]column{{"c", timeType("Date"), "1"}, {"c", timeType("Timestamp"), "86400000"}}
	widened := [2]column{{"c", typed("int32"), "12"}, {"c", decimalType(0), unscaled(12)}}
	for name, c := range map[string]struct {
		top     func() *stream.Topology
		place   func(column) record
		columns [2]column
	}{
		"map":                {tableOf[int64, map[string]json.RawMessage], inRow, scales},
		"map of integers":    {tableOf[int64, map[string]int64], inRow, times},
		"raw row":            {tableOf[int64, json.RawMessage], inRow, scales},
		"opaque row":         {tableOf[int64, opaqueRow], inRow, times},
		"digits to Base64":   {tableOf[int64, struct{ C string }], inRow, widened},
		"key of bytes":       {tableOf[[]byte, row], inKey, scales},
		"key of digits":      {tableOf[string, row], inKey, widened},
		"key without schema": {tableOf[int64, row], inBareKey, times},
		"delete":             {tableOf[struct{ C int64 }, row], inDelete, times},
		"tombstone":          {tableOf[int64, row], inTombstone, times},
	} {
		t.Run(name, func(t *testing.T) {
			d, before, after := streamtest.New(t, c.top()), c.place(c.columns[0]), c.place(c.columns[1])
			send(d, 0, before.key, before.value)
			d.Restore(c.top())
			send(d, 0, before.key, before.value)
			require.ErrorContains(t, d.Fails(func() { send(d, 0, after.key, after.value) }), "column c has changed")
		})
	}
}

func TestMigrationThatTheGoTypeCanFollowIsAccepted(t *testing.T) {
	zoned := column{"c", `"type":"string","name":"io.debezium.time.ZonedTimestamp"`, `"2026-01-01T00:00:00Z"`}
	local, decimal := column{"c", timeType("MicroTimestamp"), "1"}, column{"c", decimalType(2), unscaled(1200)}
	integer := column{"c", typed("int32"), "12"}
	for name, c := range map[string]struct {
		top           *stream.Topology
		before, after column
	}{
		"opaque row gains a zone": {tableOf[int64, opaqueRow](), local, zoned},
		"raw field loses a zone":  {tableOf[int64, struct{ C json.RawMessage }](), zoned, local},
		"raw decimal to double":   {tableOf[int64, struct{ C json.RawMessage }](), decimal, column{"c", typed("double"), "12"}},
		"integer to decimal":      {tableOf[int64, struct{ C int64 }](), integer, decimal},
		"integer to text":         {tableOf[int64, struct{ C string }](), integer, column{"c", typed("string"), `"a"`}},
	} {
		t.Run(name, func(t *testing.T) {
			d := streamtest.New(t, c.top)
			send(d, 0, `{"id":1}`, creation(c.before))
			send(d, 0, `{"id":1}`, creation(c.after))
		})
	}
}

func TestChangedUnitIsRefusedByEveryTaskAfterRescaling(t *testing.T) {
	const rows = 300 // more than store their units
	d := streamtest.New(t, withDeadLetters())
	d.Backlog(func() {
		for id := range rows {
			send(d, 0, fmt.Sprintf(`{"id":%d}`, id), creation(column{"data", decimalType(2), unscaled(1)}))
		}
	})
	d.Restore(withDeadLetters(), streamtest.Partitions(4))
	for id := range 20 {
		send(d, 0, fmt.Sprintf(`{"id":%d}`, rows+id), creation(column{"data", decimalType(4), unscaled(100)}))
	}
	require.Equal(t, 20, len(d.ReceivedBytes("dead")))
}
