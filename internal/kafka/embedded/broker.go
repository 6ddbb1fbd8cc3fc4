// Package embedded starts a Kafka broker within the process, for development and for tests.
package embedded

import (
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Start starts a cluster of one node, unless the options say otherwise.
func Start(opts ...kfake.Opt) (*kfake.Cluster, error) {
	cluster, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, opts...)...)
	if err != nil {
		return nil, err
	}
	cluster.ControlKey(int16(kmsg.Fetch), uncut)
	return cluster, nil
}

// fetched is a little less than what clients read of one answer.
const fetched = 90 << 20

// uncut lets a fetch be as large as what it asks of all partitions together. Where the broker cuts one off for its whole size, it
// does not say which transactions were aborted in the partition that it cuts, and readers of committed records see theirs.
func uncut(request kmsg.Request) (kmsg.Response, error, bool) {
	r := request.(*kmsg.FetchRequest)
	r.MaxBytes = max(r.MaxBytes, fetched)
	return nil, nil, false
}
