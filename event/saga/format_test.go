package saga

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// These tests pin permanent formats. Add cases; never change one.

func TestStoredRowFormat(t *testing.T) {
	s, err := serde.Default[progress]()
	require.NoError(t, err)
	s = serde.Lossless(s)
	const id, started = "\xa1i\xd9\x20" + simulatedID, "\xa1t\xcf\x00\x00\x01\xa3\x18\x5c\x50\x00"
	const updated = "\xa1u\xcf\x00\x00\x01\xa3\x18\x5c\x50\x01"
	for want, row := range map[string]progress{
		"\x87" + id + "\xa1p\xa7running\xa1s\xa7reserve\xa1a\x01\xa1q\x01" + started + updated: {
			ID: simulatedID, Phase: Running, Step: "reserve", Attempt: 1, Version: 1, Started: 1.8e12, Updated: 1.8e12 + 1,
		},
		"\xde\x00\x12" + id + "\xa1p\xaccompensating\xa1s\xa1b\xa1d\x91\xa1a\xa1a\x03\xa1n\x02\xa1b\xc3\xa1k\xc3\xa1x\xc3\xa1v\x02" +
			"\xa1e\xa1E\xa1c\xa1C\xa1q\x09" + started + updated + "\xa1T\xa1t\xa1R\xa1r\xa1C\xa1c": {
			ID: simulatedID, Phase: Compensating, Step: "b", Done: []string{"a"}, Attempt: 3, Spent: 2, Backoff: true, Stuck: true, Acted: true,
			Pivot: pivotPassed, Error: "E", Cause: "C", Version: 9, Started: 1.8e12, Updated: 1.8e12 + 1,
			Tenant: "t", Correlation: "r", Causation: "c",
		},
		"\x8d" + id + "\xa1p\xa7running\xa1o\x91\xa1a\xa1U\x91\xa1b\xa1S\x91\xa1c\xa1A\xc3\xa1X\x91\xa1d\xa1O\xc3\xa1q\x01" +
			started + updated + "\xa1l\x04\xa1w\x05": {
			ID: simulatedID, Phase: Running, Omitted: []string{"a"}, Undoable: []string{"b"}, Settled: []string{"c"}, AllSettled: true,
			Conflicts: []string{"d"}, Unordered: true, Version: 1, Started: 1.8e12, Updated: 1.8e12 + 1, Latest: 4, Due: 5,
		},
		"\x88" + id + "\xa1p\xa7running\xa1B\x91\x88\xa1s\xa1b\xa1a\x02\xa1n\x01\xa1b\xc3\xa1k\xc3\xa1x\xc3\xa1e\xa1E\xa1W\x07" +
			"\xa1W\x06\xa1G\x91\xa1c\xa1q\x01" + started + updated: {
			ID: simulatedID, Phase: Running, Branches: []branch{{"b", 2, 1, true, true, true, "E", 7}}, Wake: 6, Signals: []string{"c"},
			Version: 1, Started: 1.8e12, Updated: 1.8e12 + 1,
		},
	} {
		got, err := s.Append(nil, row)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
		decoded, err := s.Decode([]byte(want))
		require.NoError(t, err)
		require.Equal(t, row, decoded)
	}
	require.Equal(t, "saga data stuck-sagas due", fmt.Sprint(progressVariable, " ", dataVariable, " ", stuckVariable, " ", timerVariable))
	const more = "tenant-sagas tenant-data tenant-stuck tenant-ids tenant-deadlines tenant-due early early-due signals"
	require.Equal(t, strings.Fields(more), []string{
		tenantProgressVariable, tenantDataVariable, tenantStuckVariable, tenantIDVariable, tenantDeadlineVariable, tenantTimerVariable,
		earlyVariable, earlyTimerVariable, signalsVariable,
	})
	require.Equal(t, "000001a3185c5000id", deadlineKey(1.8e12, "id"))
}

func TestSagaIDFormat(t *testing.T) {
	require.Equal(t, "1a6dcdadeec6f8d316f73ab0f12ad3fb", deriveID("checkout", "order-1", "", "acme", "e1"))
	require.Equal(t, "orders/2/17@5", position(stream.Origin{Topic: "orders", Partition: 2, Offset: 17}, time.UnixMilli(5), time.UnixMilli(9)))
}

func TestCommandHeaderFormat(t *testing.T) {
	c := Command{
		Key: "k", ID: "1:a:undo", Undoes: "1:a", ReplyTo: "replies", Attempt: 2, Started: time.UnixMilli(1.8e12).UTC(), Retriable: true,
		Forgotten: time.UnixMilli(1.7e12).UTC(),
	}
	var text []string
	for _, h := range c.Headers() {
		text = append(text, h.Key+"="+string(h.Value))
	}
	require.Equal(t, "saga-command-id=1:a:undo saga-key=k saga-reply-to=replies saga-attempt=2 saga-started=1800000000000 "+
		"saga-undoes=1:a saga-forgotten=1700000000000 saga-retriable=true", strings.Join(text, " "))
	got, err := CommandOf(c.Headers())
	require.NoError(t, err)
	require.Equal(t, c, got)
	for name, value := range map[string]string{idHeader: "", replyToHeader: "", attemptHeader: "0", startedHeader: "noon"} {
		_, err := CommandOf(c.Headers().With(name, []byte(value)))
		require.ErrorContains(t, err, "header "+name)
		require.True(t, stream.IsPermanent(err))
	}
}

func TestReplyFormat(t *testing.T) {
	c, state := Command{ID: "1:a", Attempt: 2}, []byte{0x80}
	for want, got := range map[string][]byte{
		`"done"`:                         c.Reply(nil, nil),
		`"done","data":{"n": 1.0}`:       c.Reply([]byte(`{"n": 1.0}`), nil),
		`"done","data_base64":"/wA="`:    c.Reply([]byte{0xff, 0}, nil),
		`"refused","error":"pay: \"x\""`: c.Reply([]byte("1"), fmt.Errorf("pay: %w", stream.Permanent(errors.New(`"x"`)))),
		`"failed","error":"down"`:        c.Reply(nil, stream.Temporary(errors.New("down\xff"))),
		`"timeout"`:                      (&message{ID: "1:a", Attempt: 2, Outcome: outcomeTimeout}).encode(),
		`"panic","error":"p"`:            (&message{ID: "1:a", Attempt: 2, Outcome: outcomePanic, Error: "p"}).encode(),
		`"done","state":"gA=="`:          (&message{ID: "1:a", Attempt: 2, Outcome: outcomeDone, State: &state}).encode(),
		`"done","state":""`:              (&message{ID: "1:a", Attempt: 2, Outcome: outcomeDone, State: new([]byte)}).encode(),
	} {
		require.Equal(t, `{"id":"1:a","attempt":2,"outcome":`+want+"}", string(got))
		m, err := decodeMessage(got)
		require.NoError(t, err)
		require.Equal(t, string(got), string(m.encode()))
	}
	signal, err := encodeSignal("a", "", state, nil)
	require.NoError(t, err)
	require.Equal(t, `{"signal":"a","data_base64":"gA=="}`, string(signal))
	long, err := decodeMessage(c.Reply(nil, errors.New("x"+strings.Repeat("é", 1000))))
	require.NoError(t, err)
	require.Equal(t, "x"+strings.Repeat("é", 255), long.Error)
}

func TestRepliesOfOtherEncodersAreAccepted(t *testing.T) {
	m, err := decodeMessage([]byte(` { "outcome": "done", "id": "1:a", "data": null, "data_base64": null, "error": null, "new": [1] }` + "\n"))
	require.NoError(t, err)
	require.Equal(t, "1:a", m.ID)
	require.Nil(t, m.data())
	require.Nil(t, m.State)
}

func TestMalformedMessagesNameTheirFault(t *testing.T) {
	for value, want := range map[string]string{
		``:                               "malformed saga reply",
		`[]`:                             "malformed saga reply",
		`null`:                           `"id" is missing`,
		`{"id":"1:a"}`:                   `"outcome" is ""`,
		`{"id":"1:a","outcome":"ok"}`:    `"outcome" is "ok"`,
		`{"id":"1","outcome":"refused"}`: `"attempt" is missing`,
		`{"attempt":"1"}`:                "attempt",
		`{"action":"delete"}`:            `"action" is "delete"`,

		`{"action":"skip","outcome":"done"}`:                        `both "action" and "outcome"`,
		`{"id":"1","outcome":"done","data":1,"data_base64":"AA=="}`: `both "data" and "data_base64"`,
		`{"id":"1","outcome":"refused","outcome":"done"}`:           "duplicate",
	} {
		_, err := decodeMessage([]byte(value))
		require.ErrorContains(t, err, want, value)
	}
}

func FuzzReplyKeepsData(f *testing.F) {
	deep := strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000)
	for _, data := range []string{"", "null", " 1", "1\n", `"\ud800"`, "\"\xff\"", `{"a":1,"a":2}`, "{\n}", `"<\u0041>"`, "1e999", deep} {
		f.Add([]byte(data))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = decodeMessage(data) // must not panic
		m, err := decodeMessage(Command{ID: "1:a", Attempt: 1}.Reply(data, nil))
		require.NoError(t, err)
		require.Equal(t, string(data), string(m.data()))
	})
}

func TestDataMayHave512KiB(t *testing.T) {
	d := definition[string]{dataSerde: func() (serde.Serde[string], error) { return serde.String, nil }}
	largest := strings.Repeat("x", 512<<10)
	encoded, err := d.encode(nil, largest)
	require.NoError(t, err)
	require.True(t, largest == string(encoded))
	_, err = d.encode(nil, largest+"x")
	require.ErrorContains(t, err, "the limit is 524288")
}
