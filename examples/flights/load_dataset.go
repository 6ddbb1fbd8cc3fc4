package flights

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"embed"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

//go:embed data/*.csv.gz testdata/answers.json
var files embed.FS

// bundled maps the data set names that Open accepts to embedded files.
var bundled = map[string]string{"month": "flights-2013-01.csv.gz", "full": "flights-2013.csv.gz"}

// Open returns flights in order of actual departure. data is "month" (January), "full" (the whole year), or the path of
// a .csv or .csv.gz file with the columns described in data/README.md.
func Open(data string) ([]Flight, error) {
	var raw []byte
	var err error
	name := data
	if file, ok := bundled[data]; ok {
		name = file
		raw, err = files.ReadFile("data/" + file)
	} else {
		raw, err = os.ReadFile(data)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot load flights: %w (the built-in data sets are \"month\" and \"full\")", err)
	}
	var r io.Reader = bytes.NewReader(raw)
	if strings.HasSuffix(name, ".gz") {
		if r, err = gzip.NewReader(r); err != nil {
			return nil, fmt.Errorf("cannot read flights in %s: %w", name, err)
		}
	}
	list, err := Read(r)
	if err != nil {
		return nil, fmt.Errorf("cannot read flights in %s: %w", name, err)
	}
	return list, nil
}

// Read parses flights from CSV with a header row. It skips canceled flights and sorts the rest by actual departure,
// then by line.
func Read(r io.Reader) ([]Flight, error) {
	c := csv.NewReader(r)
	c.ReuseRecord = true
	head, err := c.Read()
	if err != nil {
		return nil, fmt.Errorf("cannot read the CSV header: %w", err)
	}
	column := map[string]int{}
	for i, name := range head {
		column[name] = i
	}
	for _, name := range []string{"time_hour", "minute", "dep_delay", "origin", "dest", "tailnum", "carrier", "flight"} {
		if _, ok := column[name]; !ok {
			return nil, fmt.Errorf("missing column %s", name)
		}
	}
	var list []Flight
	for {
		row, err := c.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		at := func(name string) string { return row[column[name]] }
		if at("dep_delay") == "NA" {
			continue // canceled flight
		}
		f, err := parseFlight(at)
		if err != nil {
			line, _ := c.FieldPos(0)
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
		list = append(list, f)
	}
	slices.SortStableFunc(list, func(a, b Flight) int { return cmp.Compare(a.Departed().Unix(), b.Departed().Unix()) })
	return list, nil
}

func parseFlight(at func(string) string) (Flight, error) {
	hour, err1 := time.Parse(time.RFC3339, at("time_hour"))
	minute, err2 := strconv.Atoi(at("minute"))
	delay, err3 := strconv.Atoi(at("dep_delay"))
	return Flight{
		Number: at("carrier") + at("flight"), Origin: strings.Clone(at("origin")), Dest: strings.Clone(at("dest")),
		Aircraft: strings.Clone(at("tailnum")), Scheduled: hour.Add(time.Duration(minute) * time.Minute), Delay: delay,
	}, errors.Join(err1, err2, err3)
}
