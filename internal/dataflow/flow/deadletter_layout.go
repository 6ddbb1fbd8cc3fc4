package flow

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ownerOf returns the partition that has the state of a record's key today, and the number of partitions, or 0 if that is unknown.
func (c *Context) ownerOf(rec *kgo.Record, result *Result) (partition, partitions int32) {
	t, err := c.Env.Out.Topic(rec.Topic)
	if err != nil {
		return rec.Partition, 0
	}
	return c.Env.Router.Place(c.Env.ownersTopic(rec.Topic), rec, result, t.Partitions), t.Partitions
}

// notePartition records where rec has failed.
func (c *Context) notePartition(f *Failure, rec *kgo.Record) {
	owner, partitions := c.ownerOf(rec, f.Result)
	f.Partition, f.Partitions, f.Stray = rec.Partition, partitions, owner != rec.Partition
}

// rightPartition returns the partition that the current record must be redriven to instead of its own, or nil. If producers use another
// partitioner than the declared one, the state of a key is where they have put it, until a restore moves it.
func (c *Context) rightPartition(r *Route) *int32 {
	if !r.IsStateful {
		return nil
	}
	owner, partitions := c.ownerOf(c.Source, r.Site.Result)
	staysWithProducer := r.Site.Stray && r.Site.Partitions == partitions
	if r.Site.Partitions == 0 { // the dead letter does not say, so only a restore is evidence
		staysWithProducer = r.Site.Epoch == c.Env.History.Current() && !carriesWatermark(c.Source)
	}
	if staysWithProducer || owner == c.Source.Partition {
		return nil
	}
	return &owner
}

// returnMisplaced returns a record that has reached another task than that of its key. The job may not write to its sources.
func (c *Context) returnMisplaced(node int32, r *Route) {
	err := fmt.Errorf("the redrive was not processed: its key now belongs to partition %d; redrive (resubmit) this new dead letter, "+
		"which will be sent to that partition",
		*r.Site.To)
	c.returnUnchanged(node, r, err)
}

// checkShapes doubts a record whose repartition topic has other types by now. A restore migrates only the records in that topic.
func (c *Context) checkShapes(r *Route) {
	current := c.Env.Router.Shapes(c.Source.Topic)
	if r.Site.Edited || r.Start >= 0 || r.Doubt != "" || len(current) != len(r.Site.Shapes) {
		return
	}
	for i, saved := range r.Site.Shapes {
		if err := checkShape(saved, current[i]); err != nil {
			r.Doubt = "the type of its topic has changed, so it would be misread unless you edit it: " + err.Error()
		}
	}
}
