// Package weather is an example job that enriches each flight from New York with the weather at its scheduled
// departure, using an as-of join of two real data sets (see data/README.md). Airline and destination names come from
// global tables.
//
// A flight record arrives at the actual departure, often hours after its event time, the scheduled departure. The
// join's one-day grace period exceeds the longest delay, so the results do not depend on how the two topics interleave.
package weather

import (
	"time"

	"github.com/weirstream/weir/examples/flights"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// An Observation is the weather at an airport in one hour. Missing measurements are nil.
type Observation struct {
	Airport    string    `json:"airport"`
	Hour       time.Time `json:"hour"`       // the event time
	Fahrenheit *float64  `json:"fahrenheit"` // temperature
	WindMPH    *float64  `json:"wind_mph"`
	RainInches *float64  `json:"rain_inches"` // precipitation during the hour
	Miles      *float64  `json:"miles"`       // visibility
}

// At returns the observation's event time.
func (o Observation) At() time.Time { return o.Hour }

// An Airport holds the name and time zone of a destination.
type Airport struct {
	Name string `json:"name"`
	Zone string `json:"zone"` // time zone, such as America/New_York
}

// A Departure is a flight enriched with weather, airline and destination data.
type Departure struct {
	flights.Flight
	Weather     *Observation `json:"weather"`     // latest observation at the scheduled departure, or nil
	Airline     string       `json:"airline"`     // airline name
	Destination *Airport     `json:"destination"` // nil if the airport is not in the table
}

// Carrier returns the airline code, which is the prefix of the flight number.
func (d Departure) Carrier() string { return d.Number[:2] }

// To returns the code of the destination airport.
func (d Departure) To() string { return d.Dest }

// A Job holds the topology's parameters. To customize it, modify a copy of Default.
type Job struct {
	Name   string        // application name
	Prefix string        // prefix of all input and output topic names
	Grace  time.Duration // longest departure delay for which a flight is still joined
}

// Default is the job with a grace period of one day.
var Default = Job{Name: "weather", Grace: 24 * time.Hour}

// Flights returns the input topic of flights, keyed by flight number and ordered by actual departure.
func (j Job) Flights() stream.Topic[string, flights.Flight] {
	return flights.Job{Prefix: j.Prefix}.Flights()
}

// Observations returns the input topic of weather observations, keyed by airport.
func (j Job) Observations() stream.Topic[string, Observation] {
	return stream.NewTopic(j.Prefix+"weather", serde.String, serde.JSON[Observation]()).Timestamps(Observation.At)
}

// Airlines returns the input topic of airline names, keyed by airline code.
func (j Job) Airlines() stream.Topic[string, string] {
	return stream.NewTopic(j.Prefix+"airlines", serde.String, serde.String)
}

// Airports returns the input topic of airports, keyed by airport code.
func (j Job) Airports() stream.Topic[string, Airport] {
	return stream.NewTopic(j.Prefix+"airports", serde.String, serde.JSON[Airport]())
}

// Departures returns the output topic, keyed by origin airport.
func (j Job) Departures() stream.Topic[string, Departure] {
	return stream.NewTopic(j.Prefix+"departures", serde.String, serde.JSON[Departure]())
}

// Topics returns the names of the topics that must exist before the job starts.
func (j Job) Topics() []string {
	return []string{j.Flights().Name, j.Observations().Name, j.Airlines().Name, j.Airports().Name, j.Departures().Name}
}

// Topology builds the pipeline that enriches each flight with the weather at its scheduled departure, its airline's
// name and its destination airport.
func (j Job) Topology() *stream.Topology {
	top := stream.New(j.Name)
	airlines, airports := top.GlobalTable(j.Airlines()), top.GlobalTable(j.Airports())
	history := top.Stream(j.Observations()).ToVersionedTable("weather", j.Grace)

	top.Stream(j.Flights()).
		SelectKey(flights.Flight.ByOrigin).
		Repartition("by-origin").
		LeftJoinAsOf("weather-of-departure", history, j.Grace, depart).
		JoinGlobal(airlines, Departure.Carrier, Departure.withAirline).
		LeftJoinGlobal(airports, Departure.To, Departure.withDestination).
		To(j.Departures())

	return top
}

func depart(f flights.Flight, w *Observation) Departure { return Departure{Flight: f, Weather: w} }

func (d Departure) withAirline(airline string) Departure {
	d.Airline = airline
	return d
}

func (d Departure) withDestination(a *Airport) Departure {
	d.Destination = a
	return d
}
