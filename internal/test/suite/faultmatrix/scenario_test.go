package faultmatrix

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/faultnet"
)

// outage is how long a fault lasts: long enough to outlast the retries of requests that Weir treats as optional.
const outage = 1200 * time.Millisecond

func runCell(brokers cluster, c cell) error {
	r := &run{cell: c, cluster: brokers, name: brokers.setup.nameOf(c), partitions: 2}
	r.fault = &faultnet.Fault{Kind: c.kind, Code: c.code, Duration: outage}
	if c.once {
		r.fault.Duration = 0
	}
	r.coordinatorMoved = &faultnet.Fault{Kind: faultnet.Rejected, Code: kerr.NotCoordinator}
	return r.execute(r.scenario)
}

// scenario counts key a in partition 0 and key b in partition 1. Partition 0 stays idle from a fault until its task has moved.
func (r *run) scenario() {
	if r.phase == overflow {
		r.raiseEpoch("first")
	}
	if r.load == steady {
		r.startFeeder()
	}
	var first, second *instance
	r.during(func() { first = r.start("first") }, firstStart)
	if r.phase != firstStart { // further commits would overwrite a late initial offset
		r.process(0, "a", counted)
	}
	if r.setup == upgraded { // the first instance keeps the original protocol until it restarts; the second uses the new one
		r.must(r.upgrade(r.ctx, r.client))
	}
	if r.phase != firstStart {
		r.process(0, "a", counted)
		r.during(func() {
			r.process(1, "b", counted)
			r.process(1, "b", filtered)
			// Some requests are not part of every commit.
			for n := 0; n < 3*epochsLeft && r.armed.Load() && r.fault.Fired() == 0; n++ {
				if r.key == kmsg.AddOffsetsToTxn {
					r.produceDensely(1, "b")
				}
				r.process(1, "b", counted)
			}
		}, commit, overflow)
	}
	if r.phase == overflow {
		r.await("a new producer ID", first.changedProducerID)
	}
	for crash, last := r.crashes(), false; !last; crash = false {
		last = r.fault.Fired() > 0 // a full round trip follows the fault
		if crash {
			r.kill(first)
			r.during(func() { second = r.start("second") }, takeover)
		} else {
			r.during(func() { second = r.start("second"); r.stop(first) }, rebalance)
		}
		r.processBoth()
		r.must(r.fault.Deliver(r.fault.Held()))
		r.stop(second)
		r.during(func() { first = r.start("first") }, restore, replay)
		r.processBoth()
	}
	r.drain()
	r.stop(first)
	r.verify()
	r.verifyProtocols()
}

func (r *run) processBoth() {
	r.process(0, "a", counted)
	r.process(1, "b", counted)
}

// during runs a step, with the fault if the step is in the cell's phase. The copies of a late request arrive inside
// a later transaction, after that transaction, and when the tasks have moved.
func (r *run) during(step func(), phases ...phase) {
	if !slices.Contains(phases, r.phase) || r.fault.Fired() > 0 {
		step()
		return
	}
	r.armed.Store(true)
	step()
	r.await("the fault to fire", r.fault.Over)
	r.armed.Store(false)
	r.log.Info("the fault is over", "requests", r.fault.Fired())
	if r.once && r.crashes() {
		return // the only copy arrives in the transaction that the crash interrupts
	}
	r.deliverInTxn.Store(r.once || r.fault.Held() > 2)
	r.process(1, "b", counted)
	r.must(r.fault.Deliver(max(r.fault.Held()-1, 1)))
}

// expects reports whether a running instance may send a request type.
func (r *run) expects(key kmsg.Key) bool {
	// After that error, a worker asks whether the group's metadata is too large. A cell has one fault and cannot fail this request
	// too; TestWorkerRejoinsAfterAnUnexplainedError does.
	diagnosis := key == kmsg.DescribeConfigs && r.code == kerr.UnknownServerError
	return isListed(key) || diagnosis || r.byPattern || r.restarts // the startup requests are repeated when the sources change
}

// selectFault returns the fault if it applies to a request of an instance.
func (r *run) selectFault(i *instance, req kmsg.Request) *faultnet.Fault {
	seen, key := i.observe(req), kmsg.Key(req.Key())
	if !seen.started {
		return nil
	}
	r.observeProtocol(req)
	if key == kmsg.LeaveGroup && i.killAtLeave.Swap(false) {
		i.crash()
	}
	if !r.expects(key) {
		r.fail(fmt.Errorf("instance %s sent %s, which the matrix does not list: add a row for it", i.name, key.Name()))
	}
	if r.key == kmsg.FindCoordinator && key == kmsg.Heartbeat && r.armed.Load() {
		return r.coordinatorMoved
	}
	applies := r.armed.Load() && key == r.key
	switch r.phase {
	case overflow:
		applies = applies && seen.epoch == startEpoch+epochsLeft
	case restore:
		applies = applies && seen.restoring
	case replay:
		applies = applies && req.(*kmsg.FetchRequest).IsolationLevel == 1
	case takeover: // the dead member's transaction is aborted only after the rebalance
		applies = applies && seen.assigned
	}
	if !applies {
		return nil
	}
	return r.fault
}
