package store

import (
	"math"
	"math/bits"
	"reflect"

	"github.com/weirstream/weir/internal/data/deepcopy"
)

// A sizeEstimator estimates the memory used by cached rows, in bytes.
//
// The size of a value with pointers, slices or maps cannot be derived from its encoding: a quantile sketch of one number encodes to 30
// bytes and occupies over a kilobyte. So a sample of such values is measured. The ratio is kept per size class, because small values
// have the most overhead, and large ones are updated, and therefore sampled, most often.
type sizeEstimator struct {
	row        int // fixed size per row, excluding the key
	heapFactor int // least heap bytes referenced by a value, per byte of its encoding
	newValue   int // heap bytes of the smallest measured value; assumed for values that were never encoded

	classes [sizeClasses]sizeClass
}

// sizeClass covers the encoded lengths between two powers of two.
type sizeClass struct {
	factor float32 // measured heap bytes per encoded byte
	values uint32  // values seen
}

const (
	sizeClasses     = 20
	sampleEvery     = 128
	referenceFactor = 2 // heapFactor of types that need measuring
)

func classOf(encoded []byte) int { return min(bits.Len(uint(len(encoded))), sizeClasses-1) }

// indexOverhead is the approximate size of a row's entries in maps and queues.
const indexOverhead = 48

// newSizeEstimator returns an estimator for the given row and value types.
func newSizeEstimator(row, value reflect.Type) sizeEstimator {
	return sizeEstimator{row: int(row.Size()) + indexOverhead, heapFactor: heapFactor(value)}
}

func heapFactor(t reflect.Type) int {
	switch t.Kind() {
	case reflect.String:
		return 1
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return 1
		}
	case reflect.Array:
		return heapFactor(t.Elem())
	case reflect.Struct:
		largest := 0
		for f := range t.Fields() {
			largest = max(largest, heapFactor(f.Type))
		}
		return largest
	case reflect.Pointer, reflect.Map, reflect.Interface, reflect.Func, reflect.Chan, reflect.UnsafePointer:
	default:
		return 0 // stored inline
	}
	return referenceFactor
}

// estimate returns the size of a row. value is nil if the row has not been encoded yet.
func (s *sizeEstimator) estimate(key string, value []byte) int32 {
	heap := s.heapFactor * len(value)
	if s.heapFactor == referenceFactor {
		heap = max(heap, s.newValue, int(s.classes[classOf(value)].factor*float32(len(value))))
	}
	return int32(min(s.row+len(key)+heap, math.MaxInt32))
}

// samples counts an encoded value, and reports whether it should be passed to observe.
func (s *sizeEstimator) samples(encoded []byte) bool {
	if s.heapFactor != referenceFactor || len(encoded) == 0 {
		return false
	}
	c := &s.classes[classOf(encoded)]
	c.values++
	return c.values%sampleEvery == 1
}

// observe measures a value and accounts for it. decoded is a pointer to the value.
func (s *sizeEstimator) observe(encoded []byte, decoded any) {
	c, heap := &s.classes[classOf(encoded)], heapSize(decoded)
	if s.newValue == 0 || heap < s.newValue {
		s.newValue = max(heap, 1)
	}
	weight := max(1/float32(c.values/sampleEvery+1), 1.0/8) // the mean of the first samples, then a moving average
	c.factor += weight * (float32(heap)/float32(len(encoded)) - c.factor)
}

// Memory of a processor's row that its cell does not refer to, in bytes. These rows are never packed, so it adds up.
const (
	cellOverhead     = 48 // rounding of the key and the cell to size classes, and unused slots of the map and the queues
	deadlineOverhead = 80 // the deadlineState, and an entry in a deadlineHeap that is partly stale
)

// heapSize measures the memory that the value at a pointer refers to.
func heapSize(pointer any) int {
	if c, ok := pointer.(*cell); ok && *c != nil {
		size := (*c).heapSize() + cellOverhead
		if _, ok := (*c).deadline(0); ok {
			size += deadlineOverhead
		}
		return size
	}
	return deepcopy.HeapSize(reflect.ValueOf(pointer).Elem())
}

// groupSize estimates the memory used by a cached key, excluding its rows, in bytes.
func groupSize(key string) int64 { return int64(3*indexOverhead + len(key)) }
