package store

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/store/keys"
	"github.com/weirstream/weir/internal/store/rowcodec"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/window"
)

// A Layout describes the row key format of a kind of store, so that queries can locate and decode its rows.
type Layout interface {
	// lowerBound returns the smallest row key that s can select.
	lowerBound(s *Selection) string
	// match reports whether s selects the current row. If not, next is the key to seek to, or "" to end the scan.
	match(s *Selection, it *viewIterator, r *Selected) (ok bool, next string)
	// hides returns a predicate for rows that are still stored but closed or expired. It may return nil.
	hides(at Progress, watermark int64) func(key string, row []byte) bool
	// decode decodes row into r without retaining it.
	decode(r *Selected, row []byte) error
}

// RowsByKey returns the row format that queries need to read a key-value store. ttl is the store's time to live in
// milliseconds, or 0 if rows never expire.
func RowsByKey(ttl int64) Layout { return plainRows{ttl: ttl} }

// RowsByWindow returns the row format that queries need to read a store of the fixed-size windows defined by w.
func RowsByWindow(w windowdef.Fixed) Layout { return windowRows{fixed: w} }

// RowsBySession returns the row format that queries need to read a store of the session windows defined by w.
func RowsBySession(w windowdef.Session) Layout { return sessionRows{window: w} }

// plainRows is the Layout whose row key is the record key.
type plainRows struct {
	storedRows
	ttl int64
}

func (plainRows) lowerBound(s *Selection) string { return string(s.From) }

func (plainRows) match(s *Selection, it *viewIterator, r *Selected) (bool, string) {
	if s.To != nil && it.key >= string(s.To) {
		return false, ""
	}
	r.Key = []byte(it.key)
	return true, ""
}

// windowRows is the Layout window start ‖ key.
type windowRows struct {
	storedRows
	fixed windowdef.Fixed
}

func (windowRows) lowerBound(s *Selection) string { return keys.EncodeTime(s.Start) + s.firstKey() }

func (w windowRows) match(s *Selection, it *viewIterator, r *Selected) (bool, string) {
	start, key := keys.DecodeTime(it.key), it.key[min(8, len(it.key)):]
	switch {
	case start >= s.End:
		return false, ""
	case key < s.firstKey():
		return false, keys.EncodeTime(start) + s.firstKey()
	case s.isPast(key):
		if start == math.MaxInt64 {
			return false, ""
		}
		return false, keys.EncodeTime(start+1) + s.firstKey()
	}
	r.Key, r.Window = []byte(key), window.Millis(start, w.fixed.EndOf(start))
	return true, ""
}

// firstKey returns the smallest selected key.
func (s *Selection) firstKey() string {
	if s.ByKey {
		return string(s.Key)
	}
	return string(s.From)
}

// isPast reports whether key is greater than all selected keys.
func (s *Selection) isPast(key string) bool {
	if s.ByKey {
		return key != string(s.Key)
	}
	return s.To != nil && key >= string(s.To)
}

// sessionRows is the Layout uvarint(len) ‖ key ‖ session start.
type sessionRows struct {
	storedRows
	window windowdef.Session
}

func (sessionRows) lowerBound(s *Selection) string {
	if s.ByKey {
		return string(append(binary.AppendUvarint(nil, uint64(len(s.Key))), s.Key...))
	}
	return ""
}

func (sessionRows) match(s *Selection, it *viewIterator, r *Selected) (bool, string) {
	key, err := splitSession(it.key)
	if err != nil {
		return false, nextKey(it.key)
	}
	if s.ByKey && key != string(s.Key) {
		return false, ""
	}
	first := keys.DecodeTime(it.key[len(it.key)-8:])
	last, err := sessionEnd(it.key, it.row)
	if err != nil || first >= s.End || last < s.Start || !s.ByKey && (key < string(s.From) || s.isPast(key)) {
		return false, nextKey(it.key)
	}
	r.Key, r.Window = []byte(key), window.Millis(first, last+1)
	return true, ""
}

// nextKey returns the immediate successor of key.
func nextKey(key string) string { return key + "\x00" }

func (p plainRows) hides(_ Progress, watermark int64) func(string, []byte) bool {
	if p.ttl <= 0 {
		return nil
	}
	return func(_ string, row []byte) bool { return p.expired(row, watermark) }
}

func (p plainRows) expired(row []byte, watermark int64) bool {
	if p.ttl <= 0 {
		return false
	}
	d := rowcodec.Decoder{Rest: row}
	d.Begin()
	ms := d.Varint()
	return d.Err == nil && saturatingAdd(ms, p.ttl) <= watermark
}

func (w windowRows) hides(at Progress, _ int64) func(string, []byte) bool {
	return func(key string, _ []byte) bool {
		return at.After != "" && key <= at.After || w.fixed.ClosesAt(keys.DecodeTime(key)) <= at.Closed
	}
}

func (s sessionRows) hides(at Progress, _ int64) func(string, []byte) bool {
	bound := openFrom(s.window, at.Closed)
	if at.After != "" {
		bound = max(bound, nextKey(at.After))
	}
	return func(key string, row []byte) bool {
		last, err := sessionEnd(key, row)
		return err != nil || row[1]&rowcodec.IsMarker != 0 || orderKey(last, key) < bound
	}
}

// RowsByPiece returns the [Layout] that interactive queries use to locate and decode rows in the state store of a
// user-defined processor. pieces maps the name of each of the processor's state variables (values, lists, maps and
// timers) to its kind and serialization format.
func RowsByPiece(pieces map[string]Piece) Layout { return processorRows{variables: pieces} }

// processorRows is the Layout variable name ‖ 0 ‖ uvarint(len) ‖ key ‖ entry.
type processorRows struct {
	storedRows
	variables map[string]Piece
}

func (processorRows) lowerBound(s *Selection) string {
	if s.AllKeys {
		s.prefix = s.Piece + "\x00"
		return s.prefix
	}
	s.prefix = s.Piece + "\x00" + string(binary.AppendUvarint(nil, uint64(len(s.Key)))) + string(s.Key)
	return s.prefix + string(s.From)
}

func (p processorRows) match(s *Selection, it *viewIterator, r *Selected) (bool, string) {
	entry, ok := strings.CutPrefix(it.key, s.prefix)
	switch {
	case !ok || s.To != nil && entry >= string(s.To):
		return false, ""
	case entry == "" && p.variables[s.Piece].Kind == "list": // the list's append counter
		return false, nextKey(it.key)
	case s.AllKeys:
		entry = PieceKey(it.key)
	}
	r.Key = []byte(entry)
	return true, ""
}

func (p processorRows) hides(_ Progress, watermark int64) func(string, []byte) bool {
	return func(key string, row []byte) bool {
		name, _, _ := strings.Cut(key, "\x00")
		return plainRows{ttl: p.variables[name].TTL}.expired(row, watermark)
	}
}

// RowsByVersion returns the row format that queries need to read a versioned key-value store. Each value that such a
// query returns is the encoded version history of a key, which [History] decodes.
func RowsByVersion() Layout { return versionRows{} }

// A Past is a historical value of a key, with the time interval in which it was valid.
type Past struct {
	Value       []byte
	From, Until int64 // ms; Until is math.MaxInt64 for the latest
}

// History decodes a row of a Versioned store and returns the values that were valid at some time in [from, to), oldest
// first. Among versions with equal timestamps, the last one wins.
func History(row []byte, from, to int64) ([]Past, error) {
	versions, err := historySerde[[]byte]{serde.Bytes}.Decode(row)
	if err != nil {
		return nil, err
	}
	var list []Past
	for i, v := range versions {
		until := int64(math.MaxInt64)
		if i+1 < len(versions) {
			until = versions[i+1].Time
		}
		if !v.Deleted && v.Time < until && v.Time < to && until > from {
			list = append(list, Past{v.Value, v.Time, until})
		}
	}
	return list, nil
}

// Since returns the earliest timestamp for which a versioned store still has complete history, given its current
// watermark and its history retention period. All values are in milliseconds. A watermark of math.MaxInt64, which marks
// the end of bounded input, does not cause history to expire.
func Since(watermark, retention int64) int64 {
	if watermark < math.MinInt64+retention || watermark == math.MaxInt64 {
		return math.MinInt64
	}
	return watermark - retention
}
