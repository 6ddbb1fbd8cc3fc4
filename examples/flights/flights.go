// Package flights is an example job that counts hourly departures from New York's airports in 2013 and groups each
// aircraft's flights into sessions.
//
// The data is real (see data/README.md). A record arrives at the actual departure time, but its event time is the
// scheduled departure. Records are therefore out of order by minutes or hours, and some are late.
package flights

import "time"

// A Flight is the job's input record: one departure from a New York airport, with its scheduled time and delay.
type Flight struct {
	Number    string    `json:"number"` // carrier and flight number, such as UA1545
	Origin    string    `json:"origin"` // airport
	Dest      string    `json:"dest"`   // airport
	Aircraft  string    `json:"aircraft"`
	Scheduled time.Time `json:"scheduled"` // scheduled departure; the event time
	Delay     int       `json:"delay"`     // departure delay in minutes; negative if early
}

// ByNumber returns the flight number, for use as a key.
func (f Flight) ByNumber() string { return f.Number }

// ByOrigin returns the departure airport, for use as a key.
func (f Flight) ByOrigin() string { return f.Origin }

// ByAircraft returns the aircraft's tail number, for use as a key.
func (f Flight) ByAircraft() string { return f.Aircraft }

// Planned returns the scheduled departure time.
func (f Flight) Planned() time.Time { return f.Scheduled }

// Departed returns the actual departure time.
func (f Flight) Departed() time.Time { return f.Scheduled.Add(time.Duration(f.Delay) * time.Minute) }

// An Hour is the number of flights scheduled to leave an airport in a one-hour window.
type Hour struct {
	Origin  string    `json:"origin"`
	Start   time.Time `json:"start"`
	Flights int64     `json:"flights"`
}

// A Session is a series of departures by one aircraft that are at most Job.Gap apart.
type Session struct {
	Aircraft string    `json:"aircraft"`
	First    time.Time `json:"first"` // first scheduled departure
	Last     time.Time `json:"last"`  // last scheduled departure
	Flights  int64     `json:"flights"`
}
