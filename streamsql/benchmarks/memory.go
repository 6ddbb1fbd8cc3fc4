package main

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/test/kit/proc"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

const (
	payloadBytes = 1000
	// The row caches take less than half of MemoryLimit, so payloads of five times the limit are over ten times the cache.
	statePerLimit = 5
	topGroups     = 16
	topRows       = 10
	probeEvery    = 50
)

// A memoryCase stores many rows, and then sends changes whose results need rows that have left the cache.
type memoryCase struct {
	script  string // with the run's ID and its start in Unix seconds as arguments
	inputs  []string
	upserts bool
	// change returns the event that follows the load for a row, if any, and whether the row is in the final result.
	change func(id int) (e *event, inResult bool)
}

// joinCase probes some of the stored rows. An inner join uses the engine's join store, and an outer one the retracting processor.
func joinCase(join string, upserts bool) memoryCase {
	return memoryCase{
		script: `CREATE TABLE items (id bigint, payload text) WITH (topic = '%[1]s-items');
			CREATE TABLE probes (id bigint) WITH (topic = '%[1]s-probes');
			CREATE MATERIALIZED VIEW result WITH (topic = '%[1]s-out', key = 'id') AS
			SELECT id, payload FROM items ` + join + ` probes USING (id);`,
		inputs:  []string{"items", "probes"},
		upserts: upserts,
		change: func(id int) (*event, bool) {
			if id%probeEvery != 0 {
				return nil, false
			}
			return itemEvent("probes", id, fmt.Appendf(nil, `{"id":%d}`, id)), true
		},
	}
}

// overCase gives row i the time i ms. All rows wait for the watermark, until later ones release them into frames that hold them all. A
// probed row is in the result only if its count is right, and has the payload that lag has stored.
func overCase(partition, count string) memoryCase {
	const last = 100_000_000
	return memoryCase{
		script: `CREATE TABLE items (id bigint, payload text,
				ts timestamptz GENERATED ALWAYS AS (TIMESTAMPTZ '2025-01-01' + id * INTERVAL '1 ms'), WATERMARK FOR ts AS ts - INTERVAL '1 day'
			) WITH (topic = '%[1]s-items');
			CREATE MATERIALIZED VIEW result WITH (topic = '%[1]s-out') AS SELECT id, payload FROM (
				SELECT lag(id) OVER w AS id, lag(payload) OVER w AS payload, count(payload) OVER (w RANGE '1 hour' PRECEDING) AS n
				FROM items WINDOW w AS (` + partition + ` ORDER BY ts)) AS framed
			WHERE n = ` + count + ` AND id %% ` + strconv.Itoa(probeEvery) + ` = 0`,
		inputs: []string{"items"},
		change: func(id int) (e *event, inResult bool) {
			if id < 20*partitions { // enough keys to reach every partition
				e = itemEvent("items", id, fmt.Appendf(nil, `{"id":%d}`, last))
			}
			return e, id%probeEvery == 0
		},
	}
}

var memoryCases = map[string]memoryCase{
	// All rows are stored until they expire in a day. Each is admitted at a multiple of 10 seconds, at once with many others.
	"memory-now": {
		script: `CREATE TABLE items (id bigint, payload text, ts timestamptz GENERATED ALWAYS AS (kafka_timestamp()))
				WITH (topic = '%[1]s-items');
			CREATE MATERIALIZED VIEW result WITH (topic = '%[1]s-out', key = 'id') AS SELECT id, payload FROM (
				SELECT * FROM items WHERE date_bin('10 s', ts, '2025-01-01') BETWEEN now() - INTERVAL '1 day' AND now() - INTERVAL '30 s'
			) AS recent WHERE id %% ` + strconv.Itoa(probeEvery) + ` = 0`,
		inputs:  []string{"items"},
		upserts: true,
		change:  func(id int) (*event, bool) { return nil, id%probeEvery == 0 },
	},
	// All rows but the probed ones expire at once, two minutes after the start. The probed ones are admitted next.
	"memory-now-expiry": {
		script: `CREATE TABLE items (id bigint, payload text,
				probed boolean GENERATED ALWAYS AS (id %% ` + strconv.Itoa(probeEvery) + ` = 0)) WITH (topic = '%[1]s-items');
			CREATE MATERIALIZED VIEW result WITH (topic = '%[1]s-out', key = 'id') AS SELECT id, payload FROM (
				SELECT * FROM items WHERE now()
					BETWEEN CASE WHEN probed THEN to_timestamp(%[2]d + 121) ELSE '-infinity' END
					AND CASE WHEN probed THEN 'infinity' ELSE to_timestamp(%[2]d + 120) END
			) AS recent WHERE probed`,
		inputs:  []string{"items"},
		upserts: true,
		change:  func(id int) (*event, bool) { return nil, id%probeEvery == 0 },
	},
	"memory-over":       overCase("PARTITION BY id / 10", "2"),
	"memory-over-hot":   overCase("", "id + 2"),
	"memory-join":       joinCase("JOIN", false),
	"memory-outer-join": joinCase("RIGHT JOIN", true),
	// One row joins half of all items. Its results are filtered only after the join, because the condition also holds for a null.
	"memory-partners": {
		script: `CREATE TABLE items (id bigint PRIMARY KEY, payload text) WITH (topic = '%[1]s-items');
			CREATE TABLE probes (id bigint PRIMARY KEY) WITH (topic = '%[1]s-probes');
			CREATE MATERIALIZED VIEW result WITH (topic = '%[1]s-out', key = 'id') AS
			SELECT i.id, payload FROM probes p LEFT JOIN items i ON i.id %% 2 = p.id
			WHERE coalesce(i.id, 0) %% ` + strconv.Itoa(probeEvery) + ` = 0`,
		inputs:  []string{"items", "probes"},
		upserts: true,
		change: func(id int) (e *event, inResult bool) {
			if id == 0 {
				e = itemEvent("probes", id, []byte(`{"id":0}`))
			}
			return e, id%probeEvery == 0
		},
	},
	"memory-top": {
		script: `CREATE TABLE items (id bigint PRIMARY KEY, shelf int, payload text) WITH (topic = '%[1]s-items');
			CREATE MATERIALIZED VIEW result WITH (topic = '%[1]s-out') AS
			SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY shelf ORDER BY id) AS place FROM items) AS ranked
			WHERE place <= ` + strconv.Itoa(topRows),
		inputs:  []string{"items"},
		upserts: true,
		change: func(id int) (*event, bool) {
			const deleted = 100 * topGroups
			if id < deleted {
				return itemEvent("items", id, nil), false
			}
			return nil, id < deleted+topRows*topGroups
		},
	},
}

func itemEvent(topic string, id int, value []byte) *event {
	return &event{topic, []byte(strconv.Itoa(id)), value, time.Now().UnixMilli()}
}

// payload is random, so that compression does not shrink the state.
func payload(id int) string {
	random, raw := rand.NewPCG(uint64(id), 0), make([]byte, 0, payloadBytes)
	for len(raw) < payloadBytes*3/4 {
		raw = appendInt(raw, int64(random.Uint64()))
	}
	return base64.StdEncoding.EncodeToString(raw)[:payloadBytes]
}

type item struct {
	ID      int
	Payload string
}

func (b *bench) measureMemory(ctx context.Context, name string) error {
	c, id := memoryCases[name], b.newID(name)
	res := result{Query: name, System: weirSQL, Records: statePerLimit * b.smallMemoryMiB << 20 / payloadBytes, LimitMiB: b.smallMemoryMiB}
	res.Records += probeEvery - res.Records%probeEvery // so that a probed row has a successor
	var changes []event
	want := map[pair]int{}
	for i := range res.Records {
		e, inResult := c.change(i)
		if e != nil {
			changes = append(changes, *e)
		}
		if inResult {
			want[pair{encode([]int64{int64(i)}), payload(i)}]++
		}
	}
	v := verifier{want, c.upserts, convertItem, math.MaxInt64}
	load := func(yield func(event) bool) {
		for i := range res.Records {
			if !yield(*itemEvent("items", i, fmt.Appendf(nil, `{"id":%d,"shelf":%d,"payload":"%s"}`, i, i%topGroups, payload(i)))) {
				return
			}
		}
	}
	start := func() (*job, error) {
		return b.startWeirSQL(ctx, fmt.Sprintf("SET application_name = '%[1]s';\n"+c.script, id, time.Now().Unix()), id, b.smallMemoryMiB)
	}
	err := b.withRun(ctx, id, c.inputs, start, func(r *run) error {
		for _, events := range []iter.Seq[event]{load, slices.Values(changes)} {
			if err := errors.Join(b.send(ctx, id, events, atOnce), r.catchUp(ctx)); err != nil {
				return err
			}
		}
		if err := r.awaitOutput(ctx, len(want)); err != nil {
			return err
		}
		r.stop = func() (err error) {
			res.PeakMiB, err = proc.PeakMiB(r.Pid())
			return errors.Join(err, r.Stop())
		}
		return r.finish(ctx, v.check)
	})
	if err == nil && int(res.PeakMiB) > res.LimitMiB {
		err = fmt.Errorf("the peak of %d MiB exceeds the limit of %d MiB", res.PeakMiB, res.LimitMiB)
	}
	return b.record(res, err)
}

// awaitOutput waits for a number of records. Rows that wait for a timer are a backlog that no offset shows.
func (r *run) awaitOutput(ctx context.Context, records int) error {
	return wait.For(r.Running, r.timeout, func() error {
		output, err := r.output.committed(ctx, r.admin)
		if err == nil && len(output) < records {
			err = fmt.Errorf("the output has %d of %d records", len(output), records)
		}
		return err
	})
}

func convertItem(_, value []byte) (pair, error) {
	var row item
	err := json.Unmarshal(value, &row)
	return pair{encode([]int64{int64(row.ID)}), row.Payload}, err
}
