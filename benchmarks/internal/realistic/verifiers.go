package realistic

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
)

var (
	errWrong     = errors.New("wrong output")
	errDuplicate = errors.New("duplicate output")
	errMissing   = errors.New("missing output")
)

// A verifier checks one output record of a run, given that no input from number end on has been sent. It returns the numbers of
// the input records whose effect the output shows for the first time. The slice is valid until the next call.
type verifier func(key, value []byte, end int32) ([]int32, error)

// expectedRecords is the output of a job that emits each result exactly once.
type expectedRecords struct {
	inputs map[uint64]int32 // number of the causing input record, by fingerprint of the output
	last   int32
}

var fingerprintSeed = maphash.MakeSeed()

func fingerprint(key, value []byte) uint64 {
	return maphash.Bytes(fingerprintSeed, key)*31 + maphash.Bytes(fingerprintSeed, value)
}

func (e *expectedRecords) expect(n int32, key, value []byte) {
	if e.inputs == nil {
		e.inputs = map[uint64]int32{}
	}
	e.inputs[fingerprint(key, value)], e.last = n, n
}

func (e *expectedRecords) verifier() verifier {
	seen, result := make([]bool, e.last+1), make([]int32, 1)
	return func(key, value []byte, end int32) ([]int32, error) {
		n, ok := e.inputs[fingerprint(key, value)]
		switch {
		case !ok || n >= end:
			return nil, fmt.Errorf("%w: no input should cause key %q with value %q", errWrong, key, value)
		case seen[n]:
			return nil, fmt.Errorf("%w: key %q with value %q", errDuplicate, key, value)
		}
		seen[n], result[0] = true, n
		return result, nil
	}
}

// expectedRevenue is the output of the windowed aggregate.
type expectedRevenue struct {
	format format
	index  map[string]int32 // position in rows, by output key
	rows   []revenueRow
}

// A revenueRow lists the orders of one customer in one window.
type revenueRow struct {
	inputs []int32
	totals []int64 // running totals
}

func (e *expectedRevenue) expect(n int32, customer []byte, windowStart, cents int64) {
	key := binary.BigEndian.AppendUint64(append(make([]byte, 0, 32), customer...), uint64(windowStart))
	i, ok := e.index[string(key)]
	if !ok {
		i = int32(len(e.rows))
		e.index[string(key)], e.rows = i, append(e.rows, revenueRow{})
	}
	row := &e.rows[i]
	if ok {
		cents += row.totals[len(row.totals)-1]
	}
	row.inputs, row.totals = append(row.inputs, n), append(row.totals, cents)
}

// verifier requires each update of a row to raise its count and total. The order of a row's inputs after the repartition topic is
// not defined, so the total is compared exactly only when the row includes all its inputs up to the end of a load.
func (e *expectedRevenue) verifier() verifier {
	type revenue struct{ orders, total int64 }
	latest := make([]revenue, len(e.rows))
	return func(key, value []byte, end int32) ([]int32, error) {
		i, known := e.index[string(key)]
		orders, total, ok := e.format.revenue(value)
		if !known || !ok {
			return nil, fmt.Errorf("%w: no input should cause key %q with value %q", errWrong, key, value)
		}
		row, before := e.rows[i], latest[i]
		switch all := int64(len(row.inputs)); {
		case orders <= before.orders:
			return nil, fmt.Errorf("%w: key %q has a count of %d after %d", errDuplicate, key, orders, before.orders)
		case orders > all || row.inputs[orders-1] >= end:
			return nil, fmt.Errorf("%w: key %q counts %d orders, more than were sent", errWrong, key, orders)
		case total <= before.total:
			return nil, fmt.Errorf("%w: key %q has a total of %d after %d", errWrong, key, total, before.total)
		case (orders == all || row.inputs[orders] >= end) && total != row.totals[orders-1]:
			return nil, fmt.Errorf("%w: key %q has a total of %d, want %d", errWrong, key, total, row.totals[orders-1])
		}
		latest[i] = revenue{orders, total}
		return row.inputs[before.orders:orders], nil
	}
}
