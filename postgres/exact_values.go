package postgres

import (
	"database/sql/driver"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"
)

// pgx and PostgreSQL change some values without an error: they truncate 19.99 for a bigint, round decimals to a column's
// scale and pad short UUIDs. This file rejects such values. Only floats and times, which are measurements, may be
// rounded to the precision that a column declares.

// A valueRule checks a value, given as underlying returns it. It returns the value to encode instead, or nil.
type valueRule func(t *dataType, v any) (replacement any, err error)

// ruleFor returns the rule of a type, or nil if the type's values are either stored unchanged or rejected by the server.
func ruleFor(t *dataType) valueRule {
	switch t.OID {
	case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.OIDOID:
		return integerRule
	case pgtype.Float4OID, pgtype.Float8OID:
		return floatRule
	case pgtype.NumericOID, moneyOID:
		return decimalRule
	case pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID, pgtype.TimeOID, pgtype.TimetzOID:
		return timeRule
	case pgtype.UUIDOID:
		return uuidRule
	case pgtype.InetOID, pgtype.CIDROID:
		return addressRule
	case pgtype.VarcharOID, pgtype.NameOID, pgtype.QCharOID:
		return lengthRule
	case pgtype.TextOID, pgtype.BPCharOID:
		return textRule
	}
	switch {
	case t.Category == enumCategory || t.Category == stringCategory:
		return labelRule
	case t.Category != arrayCategory && t.Element != nil:
		return rangeRule
	}
	return nil
}

// apply returns the value to encode for v, or an error if type t cannot store v unchanged.
func (rule valueRule) apply(t *dataType, v any) (any, error) {
	if rule == nil {
		return v, nil
	}
	v, err := convertStringer(t, v)
	if err != nil {
		return nil, err
	}
	plain, err := underlying(v, t)
	if err != nil || plain == nil {
		return v, err
	}
	if at, ok := plain.(time.Time); ok && t.Category == stringCategory {
		v = at.Round(0) // its String method would append the monotonic clock reading
	}
	replacement, err := rule(t, plain)
	if replacement != nil {
		return replacement, err
	}
	return v, err
}

// convertStringer converts the standard library's values for which pgx would send the result of a String method that
// type t cannot parse, or that loses digits.
func convertStringer(t *dataType, v any) (any, error) {
	switch v := v.(type) {
	case *big.Float:
		if v != nil {
			return v.Text('f', -1), nil
		}
	case *big.Rat:
		if v != nil && t.Category == numberCategory {
			places, exact := v.FloatPrec()
			if !exact {
				return nil, fmt.Errorf("%v has no exact decimal form; round it in the row function, for example with FloatString", v)
			}
			return v.FloatString(places), nil
		}
	case *time.Duration:
		if v != nil {
			return convertStringer(t, *v)
		}
	case time.Duration:
		if t.OID == pgtype.TimeOID {
			if v < 0 || v > 24*time.Hour {
				return nil, fmt.Errorf("%v is not a time of day from 0 to 24h; use an interval column", v)
			}
			return pgtype.Time{Microseconds: v.Microseconds(), Valid: true}, nil
		}
	}
	return v, nil
}

// underlying follows pointers, Value methods and named types to the value that is written to type t. Integers become
// int64 or uint64, and decimals become strings. NULL is nil.
func underlying(v any, t *dataType) (any, error) {
	switch v.(type) {
	case nil, int64, float64, float32, string, time.Time, []byte, netip.Addr:
		return v, nil
	}
	r := reflect.ValueOf(v)
	if r.Kind() == reflect.Pointer && r.IsNil() {
		return nil, nil
	}
	if value, ok, err := providedValue(v); ok {
		if err != nil || reflect.TypeOf(value) == r.Type() {
			return value, err
		}
		return underlying(value, t)
	}
	stringer, isStringer := v.(fmt.Stringer)
	switch {
	case r.Kind() == reflect.Pointer && (!isStringer || r.Type().Elem().Implements(stringerType)):
		return underlying(r.Elem().Interface(), t)
	case r.Kind() == reflect.String:
		return r.String(), nil
	case isStringer && t.Category == enumCategory:
		return stringer.String(), nil
	case r.CanInt():
		return r.Int(), nil
	case r.CanUint():
		return r.Uint(), nil
	case r.Kind() == reflect.Float32:
		return float32(r.Float()), nil
	case r.Kind() == reflect.Float64:
		return r.Float(), nil
	case isStringer && (t.Category == numberCategory || t.Category == stringCategory):
		return stringer.String(), nil
	case r.Kind() == reflect.Slice && r.Type().Elem().Kind() == reflect.Uint8:
		return r.Bytes(), nil
	}
	return v, nil
}

var (
	stringerType = reflect.TypeFor[fmt.Stringer]()
	valuerType   = reflect.TypeFor[driver.Valuer]()
)

// providedValue calls the method by which v converts itself for a database, if it has one.
func providedValue(v any) (value any, ok bool, err error) {
	switch v := v.(type) {
	case pgtype.TextValuer:
		var text pgtype.Text
		if text, err = v.TextValue(); text.Valid {
			value = text.String
		}
	case pgtype.Float4: // its Value method widens it
		if v.Valid {
			value = v.Float32
		}
	case driver.Valuer:
		value, err = v.Value()
	case pgtype.NumericValuer:
		value, err = v.NumericValue()
	case pgtype.Float64Valuer:
		value, err = v.Float64Value()
	case pgtype.Int64Valuer:
		value, err = v.Int64Value()
	default:
		return nil, false, nil
	}
	return value, true, err
}

func integerRule(t *dataType, v any) (any, error) {
	switch v := v.(type) {
	case float32:
		return integerRule(t, float64(v))
	case float64:
		if v != math.Trunc(v) || v < -(1<<63) || v >= 1<<63 {
			return nil, fmt.Errorf("%v is not an integer that type %s can store; round it in the row function, or use a numeric column",
				v, t.Type)
		}
		return int64(v), nil
	case string:
		if d, ok := parseDecimal(v); ok && d.places > 0 {
			return nil, fmt.Errorf("%s is not an integer that type %s can store; round it in the row function, or use a numeric column",
				v, t.Type)
		}
	}
	return nil, nil
}

func floatRule(t *dataType, v any) (any, error) {
	bits := 64
	if t.OID == pgtype.Float4OID {
		bits = 32
	}
	exact := true
	switch v := v.(type) {
	case float64:
		if f := float64(float32(v)); bits == 32 && (math.IsInf(f, 0) && !math.IsInf(v, 0) || f == 0 && v != 0) {
			return nil, fmt.Errorf("%v is out of range for type real; use a double precision column", v)
		}
	case int64:
		exact = fitsMantissa(uint64(max(v, -v)), bits)
	case uint64:
		exact = fitsMantissa(v, bits)
	case string:
		if d, ok := parseDecimal(v); ok {
			f, err := strconv.ParseFloat(strings.TrimSpace(v), bits)
			stored, _ := parseDecimal(strconv.FormatFloat(f, 'e', -1, bits))
			exact = err == nil && stored == d
		}
	}
	if !exact {
		return nil, fmt.Errorf("type %s would round %v; convert it to a float in the row function, or use a numeric column", t.Type, v)
	}
	return nil, nil
}

// fitsMantissa reports whether a float of the given size represents n exactly.
func fitsMantissa(n uint64, bits int) bool {
	limit := uint64(1) << 53
	if bits == 32 {
		limit = 1 << 24
	}
	return n <= limit || n/(n&-n) < limit // trailing zero bits go into the exponent
}

func decimalRule(t *dataType, v any) (replacement any, err error) {
	scale, limited := t.scale()
	var text string
	switch v := v.(type) {
	case float32: // pgx would widen 19.99 to 19.989999771118164
		replacement, _ = strconv.ParseFloat(strconv.FormatFloat(float64(v), 'e', -1, 32), 64)
		_, err = decimalRule(t, replacement)
		return replacement, err
	case float64:
		if !limited || scale > 0 {
			return nil, nil
		}
		text = strconv.FormatFloat(v, 'f', -1, 64)
	case int64, uint64:
		if scale >= 0 {
			return nil, nil
		}
		text = fmt.Sprint(v)
	case string:
		text = v
	}
	if !limited {
		return nil, nil
	}
	if d, ok := parseDecimal(text); ok && d.digits != "" && d.places > scale {
		return nil, fmt.Errorf("%s would be rounded to the column's %d decimal places; round it in the row function, or increase the "+
			"column's scale", text, scale)
	}
	return nil, nil
}

// decimalNumber is the magnitude of a number: digits, without leading and trailing zeros, divided by 10^places.
type decimalNumber struct {
	digits string
	places int
}

// parseDecimal parses a number such as -12.50 or 1e-3. Other text, such as NaN, is left to the server.
func parseDecimal(s string) (d decimalNumber, ok bool) {
	s = strings.TrimLeft(strings.TrimSpace(s), "+-")
	if i := strings.IndexAny(s, "eE"); i >= 0 {
		exponent, err := strconv.ParseInt(s[i+1:], 10, 32)
		if err != nil {
			return d, false
		}
		s, d.places = s[:i], -int(exponent)
	}
	whole, fraction, _ := strings.Cut(s, ".")
	all := whole + fraction
	if all == "" || strings.ContainsFunc(all, func(r rune) bool { return r < '0' || r > '9' }) {
		return d, false
	}
	significant := strings.TrimRight(all, "0")
	if significant == "" {
		return decimalNumber{}, true
	}
	d.digits, d.places = strings.TrimLeft(significant, "0"), d.places+len(significant)-len(whole)
	return d, true
}

// maxTimeSeconds is the distance from 1970, about 292,000 years, beyond which pgx's microsecond arithmetic overflows.
const maxTimeSeconds = math.MaxInt64/1_000_000 - 1_000_000_000

func timeRule(t *dataType, v any) (any, error) {
	at, ok := v.(time.Time)
	switch {
	case !ok || t.OID == pgtype.TimeOID:
	case t.OID == pgtype.TimetzOID: // pgx would convert it to UTC
		return at.Format("15:04:05.999999-07:00:00"), nil
	case at.Unix() > maxTimeSeconds || at.Unix() < -maxTimeSeconds:
		return nil, fmt.Errorf("%v is out of range for type %s", at, t.Type)
	}
	return nil, nil
}

func uuidRule(_ *dataType, v any) (any, error) {
	if b, ok := v.([]byte); ok && b != nil && len(b) != 16 {
		return nil, fmt.Errorf("a UUID has 16 bytes, but the value has %d; pass the text form of a UUID as a string", len(b))
	}
	return nil, nil
}

func addressRule(t *dataType, v any) (any, error) {
	if a, ok := v.(netip.Addr); ok && a.Zone() != "" {
		return nil, fmt.Errorf(`type %s cannot store the zone of address %v; remove it with WithZone("")`, t.Type, a)
	}
	return nil, nil
}

// textRule accepts every value. It exists so that the conversions of apply reach strings of unlimited length.
func textRule(*dataType, any) (any, error) { return nil, nil }

// maxNameBytes is the capacity of the type name.
const maxNameBytes = 63

// lengthRule rejects the strings that the server would truncate: it cuts excess spaces off a varchar, and any excess
// off a name or a "char".
func lengthRule(t *dataType, v any) (any, error) {
	s, ok := v.(string)
	if b, isBytes := v.([]byte); isBytes {
		s, ok = string(b), true
	}
	limit, length := int(t.Modifier)-4, len(s)
	switch {
	case t.OID == pgtype.NameOID:
		limit = maxNameBytes
	case t.OID == pgtype.QCharOID:
		limit = 1
	case limit >= 0 && length > limit:
		length = utf8.RuneCountInString(s)
	}
	if ok && limit >= 0 && length > limit {
		return nil, fmt.Errorf("value too long for type %s: its length is %d, and the limit is %d", t.Type, length, limit)
	}
	return nil, nil
}

// labelRule sends values of enums and of string types such as citext as text. pgx does not know these types, and would
// send bytes in hexadecimal and enum constants as numbers.
func labelRule(_ *dataType, v any) (any, error) {
	switch v := v.(type) {
	case string:
		return v, nil
	case []byte:
		if v != nil {
			return string(v), nil
		}
	}
	return nil, nil
}

func rangeRule(t *dataType, v any) (any, error) {
	r, ok := v.(pgtype.RangeValuer)
	if !ok || r.IsNull() {
		return nil, nil
	}
	var errs [2]error
	lower, upper := r.Bounds()
	lowerType, upperType := r.BoundTypes()
	for i, bound := range []pgtype.BoundType{lowerType, upperType} {
		if bound == pgtype.Inclusive || bound == pgtype.Exclusive {
			_, errs[i] = ruleFor(t.Element).apply(t.Element, []any{lower, upper}[i])
		}
	}
	return nil, errors.Join(errs[:]...)
}
