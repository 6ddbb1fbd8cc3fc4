package trips

import "github.com/weirstream/weir/stream"

// Renamed returns the job with a saga that was first deployed under another name.
func Renamed() *stream.Topology {
	top := Topology("")
	top.Renamed("journey", "trip")
	return top
}
