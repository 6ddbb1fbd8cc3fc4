package inspect

import (
	"strings"
	"time"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// FutureInputs returns the source partitions whose committed watermark is far ahead of now. Repartition topics are left
// out: they only inherit their watermarks.
func (a *App) FutureInputs(now time.Time) (list []Input) {
	for _, in := range a.Inputs {
		internal := strings.HasPrefix(in.Topic, a.Name+"-") && strings.HasSuffix(in.Topic, "-repartition")
		if w := in.Meta.Partition; !internal && w != eventtime.Infinite && w > now.UnixMilli()+flow.FarAhead {
			list = append(list, in)
		}
	}
	return list
}
