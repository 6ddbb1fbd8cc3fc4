package fileimport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// A Spec is a parsed --load argument, such as topic=file?key=column&time=column. Only the topic and file are required.
type Spec struct {
	Topic, File string // File is "-" for standard input

	Key, Time string   // columns for the record key and timestamp
	Columns   []string // column names of a CSV file without a header
	Skip      int      // leading lines to skip
	Format    string   // csv, json, msgpack or text; overrides the file extension
	Encoding  string   // WHATWG charset name
	Unicode   string   // UnicodeKeep or, like the default, "compose"
	Separator rune
	Decimal   rune           // point or comma
	Unit      time.Duration  // unit of numeric timestamps
	Dates     string         // dmy or mdy, for dates like 01/02/2025
	Zone      *time.Location // default time zone
	Text      []string       // columns to load as strings
	Number    []string       // untyped columns to load as numbers
	None      []string       // cell values that mean "missing"

	Units map[string]time.Duration // by column; overrides Unit

	DefaultTime time.Time // of records without a time column; if zero, the time of the load
}

// UnicodeKeep is the value of Spec.Unicode that leaves text as it is, instead of normalizing it to NFC.
const UnicodeKeep = "keep"

const specUsage = "invalid --load %s: expected topic=file, such as clicks=clicks.jsonl or, with key and event time columns, " +
	"'clicks=clicks.csv?key=visitor&time=at'"

// Parse parses the argument of --load.
func Parse(text string) (Spec, error) {
	topic, rest, ok := strings.Cut(text, "=")
	file, query, _ := strings.Cut(rest, "?")
	s := Spec{Topic: topic, File: file, Zone: time.UTC}
	values, err := url.ParseQuery(query)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		set, known := options[name]
		if !known {
			err = errors.Join(err, fmt.Errorf("unknown option %q; valid options: %s", name, strings.Join(slices.Sorted(maps.Keys(options)), ", ")))
			continue
		}
		if serr := set(&s, values[name]); serr != nil {
			err = errors.Join(err, fmt.Errorf("?%s=%s: %w", name, strings.Join(values[name], ","), serr))
		}
	}
	if !ok || topic == "" || file == "" || err != nil {
		return Spec{}, errors.Join(fmt.Errorf(specUsage, text), err)
	}
	return s, nil
}

// options maps each option after the "?" to its setter.
var options = map[string]func(s *Spec, given []string) error{
	"key":     func(s *Spec, given []string) error { s.Key = given[0]; return nil },
	"time":    func(s *Spec, given []string) error { s.Time = given[0]; return nil },
	"columns": func(s *Spec, given []string) error { s.Columns = splitList(given); return nil },
	"text":    func(s *Spec, given []string) error { s.Text = splitList(given); return nil },
	"number":  func(s *Spec, given []string) error { s.Number = splitList(given); return nil },
	"none":    func(s *Spec, given []string) error { s.None = splitList(given); return nil },
	"skip": func(s *Spec, given []string) (err error) {
		if s.Skip, err = strconv.Atoi(given[0]); err != nil || s.Skip < 0 {
			return errors.New("must be a non-negative number of lines")
		}
		return nil
	},
	"format": func(s *Spec, given []string) (err error) {
		s.Format, err = parseChoice(given, map[string]string{"csv": "csv", "json": "json", "jsonl": "json", "msgpack": "msgpack", "text": "text"})
		return err
	},
	"encoding": func(s *Spec, given []string) error {
		s.Encoding = given[0]
		_, err := decoderOf(s.Encoding)
		return err
	},
	"unicode": func(s *Spec, given []string) (err error) {
		s.Unicode, err = parseChoice(given, map[string]string{UnicodeKeep: UnicodeKeep, "compose": "compose"})
		return err
	},
	"separator": func(s *Spec, given []string) (err error) {
		if r, n := utf8.DecodeRuneInString(given[0]); n > 0 && n == len(given[0]) {
			s.Separator = r
			return nil
		}
		s.Separator, err = parseChoice(given, map[string]rune{"comma": ',', "semicolon": ';', "tab": '\t', "pipe": '|', "space": ' '})
		return err
	},
	"decimal": func(s *Spec, given []string) (err error) {
		s.Decimal, err = parseChoice(given, map[string]rune{"point": '.', "comma": ',', ".": '.', ",": ','})
		return err
	},
	"unit": (*Spec).setUnits,
	"dates": func(s *Spec, given []string) (err error) {
		s.Dates, err = parseChoice(given, map[string]string{"dmy": "dmy", "mdy": "mdy"})
		return err
	},
	"zone": func(s *Spec, given []string) (err error) {
		s.Zone, err = time.LoadLocation(given[0])
		return err
	},
}

// setUnits parses the values of ?unit=, such as "ms" for the file and "born:s" for one column.
func (s *Spec) setUnits(given []string) error {
	s.Units = map[string]time.Duration{}
	for _, text := range given {
		colon := strings.LastIndex(text, ":")
		unit, err := parseChoice([]string{text[colon+1:]}, map[string]time.Duration{
			"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond, "ns": time.Nanosecond,
		})
		switch {
		case err != nil:
			return err
		case colon < 0:
			s.Unit = cmp.Or(s.Unit, unit)
		default:
			s.Units[text[:colon]] = unit
		}
	}
	return nil
}

// unitFor returns the unit that is set for a column, or 0.
func (s *Spec) unitFor(column string) time.Duration {
	for _, name := range slices.Sorted(maps.Keys(s.Units)) {
		if sameName(name, column) {
			return cmp.Or(s.Units[column], s.Units[name])
		}
	}
	return s.Unit
}

// NameColumns applies the comma-separated column names to every CSV spec that has no ?columns= option.
func NameColumns(specs []Spec, names string) error {
	columns := splitList([]string{names})
	if i := slices.Index(columns, ""); i >= 0 {
		return fmt.Errorf("column name %d is empty: list all column names separated by commas, for example id,at,name", i+1)
	}
	isUsed := false
	for i := range specs {
		if s := &specs[i]; s.mayBeTable() {
			isUsed = true
			if s.Columns == nil {
				s.Columns = columns
			}
		}
	}
	if !isUsed {
		return errors.New("none of the loaded files is CSV; remove --columns, which applies only to CSV files")
	}
	return nil
}

// mayBeTable reports whether the file's format is CSV or unknown.
func (s *Spec) mayBeTable() bool {
	format := cmp.Or(s.Format, formats[extension(s.File)], "csv")
	return format == "csv"
}

// parseChoice returns the value of an enumerated option.
func parseChoice[T any](given []string, meanings map[string]T) (T, error) {
	v, ok := meanings[given[0]]
	if !ok {
		return v, fmt.Errorf("must be one of %s", strings.Join(slices.Sorted(maps.Keys(meanings)), ", "))
	}
	return v, nil
}

// splitList returns the items of a list option, which is either comma-separated or repeated.
func splitList(given []string) (list []string) {
	for _, g := range given {
		if len(given) > 1 {
			list = append(list, g)
			continue
		}
		for name := range strings.SplitSeq(g, ",") {
			list = append(list, strings.TrimSpace(name))
		}
	}
	return list
}
