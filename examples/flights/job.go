package flights

import (
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

// A Job holds the topology's parameters. To customize it, modify a copy of Default.
type Job struct {
	Name         string              // application name
	Prefix       string              // prefix of all input and output topic names
	Bound        time.Duration       // out-of-orderness bound of the watermark
	Grace        time.Duration       // grace period of the hourly windows
	SessionOf    func(Flight) string // grouping key of the session windows
	Gap          time.Duration       // session inactivity gap
	SessionGrace time.Duration       // grace period of the session windows
}

// Default uses hourly windows with a two-hour grace period, and per-aircraft sessions with a twelve-hour gap.
var Default = Job{
	Name: "flights", Grace: 2 * time.Hour, SessionOf: Flight.ByAircraft, Gap: 12 * time.Hour, SessionGrace: time.Hour,
}

// Flights returns the input topic, which is keyed by flight number and ordered by actual departure.
func (j Job) Flights() stream.Topic[string, Flight] {
	return stream.NewTopic(j.Prefix+"flights", serde.String, serde.JSON[Flight]()).Timestamps(Flight.Planned)
}

// Hours returns the output topic of hourly departure counts per airport.
func (j Job) Hours() stream.Topic[string, Hour] {
	return stream.NewTopic(j.Prefix+"departures-per-hour", serde.String, serde.JSON[Hour]())
}

// LateForHour returns the output topic for flights received after their hourly window closed.
func (j Job) LateForHour() stream.Topic[string, Flight] {
	return stream.NewTopic(j.Prefix+"late-for-hour", serde.String, serde.JSON[Flight]())
}

// Sessions returns the output topic that receives each aircraft's departure count per session window.
func (j Job) Sessions() stream.Topic[string, Session] {
	return stream.NewTopic(j.Prefix+"aircraft-sessions", serde.String, serde.JSON[Session]())
}

// LateForSession returns the output topic for flights received after their session window closed.
func (j Job) LateForSession() stream.Topic[string, Flight] {
	return stream.NewTopic(j.Prefix+"late-for-session", serde.String, serde.JSON[Flight]())
}

// Topics returns the names of the topics that must exist before the job starts.
func (j Job) Topics() []string {
	return []string{j.Flights().Name, j.Hours().Name, j.LateForHour().Name, j.Sessions().Name, j.LateForSession().Name}
}

// Topology builds the pipeline that counts departures per airport in hourly windows and per aircraft in session
// windows. Late records go to separate topics.
func (j Job) Topology() *stream.Topology {
	top := stream.New(j.Name)
	departures := top.Stream(j.Flights(), stream.Watermarks(watermark.Bounded(j.Bound)))

	hourly := departures.
		GroupBy("by-origin", Flight.ByOrigin).
		Windowed(window.Tumbling(time.Hour).Grace(j.Grace))
	hourly.Count("departures").Final().MapRecord(toHour).To(j.Hours())
	hourly.Late().To(j.LateForHour())

	flying := departures.
		GroupBy("by-aircraft", j.SessionOf).
		Sessions(window.Gap(j.Gap).Grace(j.SessionGrace))
	flying.Count("sessions").Final().MapRecord(toSession).To(j.Sessions())
	flying.Late().To(j.LateForSession())

	return top
}

func toHour(r stream.Record[string, int64]) Hour {
	return Hour{Origin: r.Key, Start: r.Window.Start(), Flights: r.Value}
}

func toSession(r stream.Record[string, int64]) Session {
	return Session{Aircraft: r.Key, First: r.Window.Start(), Last: r.Time, Flights: r.Value}
}
