// Package fileexport writes the committed records of a topic to a JSON lines or CSV file, for streamrun dev --save.
package fileexport

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
)

// A Spec is a parsed --save argument, such as topic=file?key=column&time=column&latest. Only the topic and file are required.
type Spec struct {
	Topic, File string
	Key, Time   string // columns for the record key and timestamp
	Latest      bool   // keep only the last value of each key
}

const specUsage = "invalid --save %s: expected topic=file, such as totals=totals.jsonl or, for the last value of each key, " +
	"'totals=totals.csv?key=customer&latest'"

// Parse parses the argument of --save.
func Parse(text string) (Spec, error) {
	topic, rest, _ := strings.Cut(text, "=")
	file, query, _ := strings.Cut(rest, "?")
	if topic == "" || file == "" {
		return Spec{}, fmt.Errorf(specUsage, text)
	}
	s := Spec{Topic: topic, File: file}
	values, err := url.ParseQuery(query)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		err = errors.Join(err, s.set(name, values[name]))
	}
	if s.Key != "" && s.Key == s.Time {
		err = errors.Join(err, errors.New("?key= and ?time= name the same column"))
	}
	if !slices.Contains([]string{".jsonl", ".ndjson", ".csv"}, s.extension()) {
		err = errors.Join(err, errors.New("the file name must end in .jsonl or .csv"))
	}
	if err != nil {
		return Spec{}, errors.Join(fmt.Errorf(specUsage, text), err)
	}
	return s, nil
}

func (s *Spec) set(option string, given []string) error {
	column := map[string]*string{"key": &s.Key, "time": &s.Time}[option]
	switch {
	case column == nil && option != "latest":
		return fmt.Errorf("unknown option %q; valid options: key, latest, time", option)
	case len(given) > 1:
		return fmt.Errorf("?%s is given more than once", option)
	case column == nil && given[0] != "":
		return errors.New("?latest takes no value")
	case column == nil:
		s.Latest = true
	case given[0] == "":
		return fmt.Errorf("?%[1]s needs the name of a column, as in ?%[1]s=%[1]s", option)
	default:
		*column = given[0]
	}
	return nil
}

func (s Spec) extension() string { return strings.ToLower(filepath.Ext(s.File)) }

// String returns the flag without its options.
func (s Spec) String() string { return "--save " + s.Topic + "=" + s.File }
