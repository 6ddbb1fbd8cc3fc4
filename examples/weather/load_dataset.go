package weather

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"embed"
	"encoding/csv"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

//go:embed data/*.csv.gz
var files embed.FS

// readRows returns the rows of an embedded CSV file, without the header.
func readRows(name string) ([][]string, error) {
	raw, err := files.ReadFile("data/" + name)
	if err != nil {
		return nil, err
	}
	r, err := gzip.NewReader(bytes.NewReader(raw))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	rows, err := csv.NewReader(r).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return rows[min(1, len(rows)):], nil
}

// OpenAirlines reads the bundled airline data set and returns a map from airline code, such as "UA", to airline name.
func OpenAirlines() (map[string]string, error) {
	rows, err := readRows("airlines.csv.gz")
	names := map[string]string{}
	for _, row := range rows {
		names[row[0]] = row[1]
	}
	return names, err
}

// OpenAirports reads the bundled airport data set and returns the airports keyed by code, such as "JFK".
func OpenAirports() (map[string]Airport, error) {
	rows, err := readRows("airports.csv.gz")
	airports := map[string]Airport{}
	for _, row := range rows {
		airports[row[0]] = Airport{Name: row[1], Zone: row[2]}
	}
	return airports, err
}

// Open returns the weather observations of 2013 in chronological order.
func Open() ([]Observation, error) {
	const name = "weather-2013.csv.gz" // origin, time_hour, temp, wind_speed, precip and visib
	rows, err := readRows(name)
	if err != nil {
		return nil, err
	}
	var list []Observation
	for i, row := range rows {
		hour, err := time.Parse(time.RFC3339, row[1])
		o := Observation{Airport: row[0], Hour: hour}
		for i, at := range []**float64{&o.Fahrenheit, &o.WindMPH, &o.RainInches, &o.Miles} {
			var merr error
			*at, merr = parseMeasurement(row[2+i])
			err = errors.Join(err, merr)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: line %d: %w", name, i+2, err)
		}
		list = append(list, o)
	}
	slices.SortStableFunc(list, func(a, b Observation) int { return cmp.Compare(a.Hour.Unix(), b.Hour.Unix()) })
	return list, nil
}

// parseMeasurement parses a numeric cell. It returns nil for a missing value.
func parseMeasurement(text string) (*float64, error) {
	if text == "NA" {
		return nil, nil
	}
	f, err := strconv.ParseFloat(text, 64)
	return &f, err
}
