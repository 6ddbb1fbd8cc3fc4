package graph

import (
	"slices"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/windowdef"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// WatermarkReaders describes what follows the watermark records of a repartition topic, in its reader and further downstream.
type WatermarkReaders struct {
	WallClockTimers bool // they fire only while all writers keep reporting

	anyTime bool // something other than windows uses event time
	windows []delayedWindows
}

// delayedWindows close when the watermark of the topic has passed their end by delay ms.
type delayedWindows struct {
	windowdef.Fixed
	delay int64
}

// WatermarkReaders returns what follows the watermark records that a repartition sink sends.
func (p *Plan) WatermarkReaders(sink *Node) (r WatermarkReaders) {
	delays := map[*Sub]int64{}
	var visit func(sink *Node, delay int64)
	visit = func(sink *Node, delay int64) {
		s := p.reader(sink)
		if before, seen := delays[s]; seen || s == nil {
			r.anyTime = r.anyTime || seen && before != delay // a cycle would add delays without end
			return
		}
		delays[s] = delay
		r.add(s, delay)
		for _, next := range s.Repartitions {
			visit(next, delay+s.Delays[next.ID])
		}
	}
	visit(sink, 0)
	return r
}

func (r *WatermarkReaders) add(s *Sub, delay int64) {
	for _, n := range s.Stores {
		r.WallClockTimers = r.WallClockTimers || n.HasWallClockTimers()
		switch {
		case n.ignoresWatermark():
		case n.Rows.Keys == WindowKeys && n.Properties().State == Aggregate && !s.OrderedDeadlines:
			r.windows = append(r.windows, delayedWindows{n.Rows.Fixed, delay + s.Delays[n.ID] + n.Grace})
		default:
			r.anyTime = true
		}
	}
}

// UseEventTime reports whether the watermark has any effect.
func (r WatermarkReaders) UseEventTime() bool { return r.anyTime || len(r.windows) > 0 }

// Distinguish reports whether anything can close, fire or expire between two watermarks.
func (r WatermarkReaders) Distinguish(a, b int64) bool {
	switch {
	case a == b:
		return false
	case r.anyTime || min(a, b) == eventtime.None || max(a, b) == eventtime.Infinite:
		return r.UseEventTime()
	}
	return slices.ContainsFunc(r.windows, func(w delayedWindows) bool {
		return w.First(flow.Behind(a, w.delay)) != w.First(flow.Behind(b, w.delay))
	})
}
