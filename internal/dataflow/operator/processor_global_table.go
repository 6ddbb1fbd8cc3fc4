package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/data/deepcopy"
	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/store"
)

// A GlobalReader implements store.GlobalSource: it reads a global table in the calls of one task's processor.
type GlobalReader[K, V any] struct {
	Name string // of the table

	table     *Global[K, V]
	call      *Call // nil until Open
	copyKey   deepcopy.Func[K]
	copyValue deepcopy.Func[V]
	key       []byte // scratch
}

// Open connects the reader to a table, which must be a *Global[K, V], and to the calls of its processor.
func (r *GlobalReader[K, V]) Open(table flow.Global, call *Call) {
	r.table, r.call = table.(*Global[K, V]), call
	r.copyKey, r.copyValue = deepcopy.For[K](), deepcopy.For[V]()
}

// Get implements store.GlobalSource.
func (r *GlobalReader[K, V]) Get(k K) (v V, ok bool) {
	r.call.requireRunning(r.Name)
	var err error
	if r.key, err = r.table.spec.Key.Append(r.key[:0], k); err != nil {
		r.call.Fail(fmt.Errorf("global table %s: cannot encode the key to look up: %w", r.Name, err))
		return v, false
	}
	row, err := r.table.find(r.key)
	if !row.Present {
		r.call.noteGlobalError(err)
		return v, false
	}
	return r.copyValue.Of(row.Value), true
}

// EachInRange implements store.RangeSource.
func (r *GlobalReader[K, V]) EachInRange(keys store.KeyRange, yield func(K, V) bool) {
	r.call.requireRunning(r.Name)
	r.call.noteGlobalError(r.table.scanner.Scan(keys, func(key, value any, isShared bool) bool {
		k, _ := key.(K) // fails for a nil interface
		v, _ := value.(V)
		if isShared {
			k, v = r.copyKey.Of(k), r.copyValue.Of(v)
		}
		return yield(k, v)
	}))
}

// requireRunning panics outside of a call, where a read error could not stop the task. c may be nil.
func (c *Call) requireRunning(table string) {
	if c == nil || !c.isRunning {
		panic(fmt.Sprintf("global table %s is read outside of Process or a timer callback", table))
	}
}

// noteGlobalError keeps the first error of a call. err may be nil.
func (c *Call) noteGlobalError(err error) {
	if c.globalErr == nil {
		c.globalErr = err
	}
}
