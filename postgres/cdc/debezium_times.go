package cdc

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/internal/data/connecttype"
)

var errLongInterval = errors.New("an interval does not fit Debezium's format; exclude the column with Options.ExcludeColumns or " +
	"CDC_EXCLUDE_COLUMNS")

// The numbers that Debezium writes for infinite values, by their sign.
var (
	infiniteMicros = map[int]int64{1: math.MaxInt64, -1: math.MinInt64}
	infiniteMillis = map[int]int64{1: connecttype.InfiniteTimestamp, -1: connecttype.MinusInfiniteTimestamp}
	infiniteDate   = map[int]int64{1: connecttype.InfiniteDate, -1: connecttype.MinusInfiniteDate}
)

// temporalConverter returns the converter for time.precision.mode=adaptive and interval.handling.mode=numeric, or nil if the type is not
// temporal. The unit of a time or a timestamp is milliseconds if that is enough for its precision, and otherwise microseconds.
func temporalConverter(oid uint32, precision int32) converter {
	inUnits, infinite := time.Time.UnixMicro, infiniteMicros
	if 0 <= precision && precision <= 3 {
		inUnits, infinite = time.Time.UnixMilli, infiniteMillis
	}
	switch oid {
	case pgtype.DateOID:
		return epochConverter(infiniteDate, func(t time.Time) int64 { return t.Unix() / (24 * 60 * 60) })
	case pgtype.TimestampOID:
		return epochConverter(infinite, inUnits)
	case pgtype.TimestamptzOID:
		return zonedTimestampConverter(precision)
	case pgtype.TimeOID:
		return func(dst, text []byte) ([]byte, error) {
			t, err := parseClock(string(text))
			return strconv.AppendInt(dst, inUnits(t), 10), err
		}
	case pgtype.TimetzOID:
		return appendZonedTime
	case pgtype.IntervalOID:
		return appendIntervalMicros
	}
	return nil
}

func epochConverter(infinite map[int]int64, sinceEpoch func(time.Time) int64) converter {
	return func(dst, text []byte) ([]byte, error) {
		t, err := parseTime(string(appendTimestamp(nil, text)))
		if t.Infinity != 0 {
			return strconv.AppendInt(dst, infinite[t.Infinity], 10), nil
		}
		return strconv.AppendInt(dst, sinceEpoch(t.Time), 10), err
	}
}

// zonedTimestampConverter writes ISO 8601 in UTC, with as many fractional digits as the precision.
func zonedTimestampConverter(precision int32) converter {
	if precision < 0 {
		precision = 6
	}
	layout := strings.TrimSuffix("-01-02T15:04:05."+strings.Repeat("0", int(precision)), ".") + `Z"`
	return func(dst, text []byte) ([]byte, error) {
		t, err := parseTime(string(appendTimestamp(nil, text)))
		switch year := t.Time.Year(); {
		case t.Infinity != 0:
			return appendString(dst, text), nil
		case year < 0 || year > 9999:
			dst = fmt.Appendf(dst, `"%+05d`, year)
		default:
			dst = fmt.Appendf(dst, `"%04d`, year)
		}
		return t.Time.AppendFormat(dst, layout), err
	}
}

// parseClock returns a time of day, up to 24:00:00, on 1970-01-01.
func parseClock(text string) (time.Time, error) {
	since, err := time.ParseDuration(strings.Replace(strings.Replace(text, ":", "h", 1), ":", "m", 1) + "s")
	if err != nil {
		return time.Time{}, errMalformedValue
	}
	return time.Unix(0, 0).Add(since).UTC(), nil
}

// appendZonedTime converts a time such as 04:05:06.5+05:30 to UTC.
func appendZonedTime(dst, text []byte) ([]byte, error) {
	i := bytes.LastIndexAny(text, "+-")
	if i < 0 || len(text[i:]) < len("+00") {
		return dst, errMalformedValue
	}
	if string(text) == "24:00:00+00" {
		return append(dst, `"24:00:00Z"`...), nil
	}
	t, err := parseClock(string(text[:i]))
	zone, errZone := parseClock((string(text[i+1:]) + ":00:00")[:len("00:00:00")])
	if err != nil || errZone != nil {
		return dst, errMalformedValue
	}
	offset := time.Duration(zone.UnixNano())
	if text[i] == '+' {
		offset = -offset
	}
	return t.Add(offset).AppendFormat(dst, `"15:04:05.999999Z"`), nil
}

// appendIntervalMicros converts an interval such as P1Y-2M3DT4H5M6.7S. A month is a twelfth of 365.25 days.
//
// The sum is in floating point and then truncated, as Debezium's is, so the result can be too small by a microsecond.
func appendIntervalMicros(dst, text []byte) ([]byte, error) {
	const daysPerMonth = 365.25 / 12
	rest, ok := strings.CutPrefix(string(text), "P")
	if !ok {
		return dst, errLongInterval
	}
	var parts [6]float64
	date, clock, _ := strings.Cut(rest, "T")
	for i, unit := range "YMDHMS" {
		from := &date
		if i >= 3 {
			from = &clock
		}
		number, after, found := strings.Cut(*from, string(unit))
		if !found {
			continue
		}
		var err error
		if parts[i], err = strconv.ParseFloat(number, 64); err != nil {
			return dst, errMalformedValue
		}
		*from = after
	}
	// The conversions keep the compiler from fusing operations, which would round differently.
	days := float64((parts[0]*12+parts[1])*daysPerMonth) + parts[2]
	micros := (float64((float64((float64(days*24)+parts[3])*60)+parts[4])*60) + parts[5]) * 1e6
	if micros >= 1<<63 || micros < -1<<63 {
		return dst, errLongInterval
	}
	return strconv.AppendInt(dst, int64(micros), 10), nil
}
