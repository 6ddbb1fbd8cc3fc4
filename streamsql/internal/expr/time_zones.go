package expr

import (
	"fmt"
	"path"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // for hosts without a time zone database

	"github.com/weirstream/weir/streamsql/internal/value"
)

// loadZone rejects names without an area, since PostgreSQL reads those as abbreviations or POSIX rules.
func loadZone(name string) (*time.Location, error) {
	if upper := value.Upper(name); upper == "UTC" || upper == "GMT" {
		return time.UTC, nil
	}
	if strings.Contains(name, "/") && name[0] >= 'A' && name[0] <= 'Z' {
		if zone, err := time.LoadLocation(name); err == nil {
			return zone, nil
		}
	}
	return nil, unsupportedZone(name)
}

func unsupportedZone(name string) error {
	return fmt.Errorf("time zone %.64q is not supported; use UTC, or a name such as Europe/Berlin with its exact capitalization", name)
}

// zonesOfRows holds the zones that rows have named. Only valid names enter, so the time zone database bounds its size.
var zonesOfRows sync.Map

func zoneOfRow(name string) (*time.Location, error) {
	if zone, ok := zonesOfRows.Load(name); ok {
		return zone.(*time.Location), nil
	}
	if path.Clean(name) != name { // a host's file system would find Europe//Berlin
		return nil, unsupportedZone(name)
	}
	name = strings.Clone(name)
	zone, err := loadZone(name)
	if err == nil {
		zonesOfRows.Store(name, zone)
	}
	return zone, err
}

func prepareZone(args []*Expr) (code, error) {
	if !args[0].isVariable() {
		zone, err := loadZone(args[0].Value.Text())
		return binary(func(_, t value.Value) (value.Value, error) { return atZone(t, zone) }), err
	}
	return binary(func(name, t value.Value) (value.Value, error) {
		if !t.IsFinite() { // PostgreSQL does not check the name then
			return atZone(t, time.UTC)
		}
		zone, err := zoneOfRow(name.Text())
		if err != nil {
			return null, err
		}
		return atZone(t, zone)
	}), nil
}

func atZone(t value.Value, zone *time.Location) (value.Value, error) {
	offsetAt := func(micros int64) int64 {
		_, seconds := time.UnixMicro(micros).In(zone).Zone()
		return int64(seconds) * value.Second
	}
	micros := t.Micros()
	if t.Kind() == value.TimestampTZ {
		return shift(value.NewTimestamp(value.Timestamp, micros), offsetAt(micros), 1)
	}
	// A local time that occurs twice has the offset after the transition, and one that is skipped has the offset before it.
	offset := offsetAt(micros + value.Day)
	if offsetAt(micros-offset) != offset {
		offset = offsetAt(micros - value.Day)
	}
	return shift(value.NewTimestamp(value.TimestampTZ, micros), offset, -1)
}
