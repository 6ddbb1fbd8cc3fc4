package faults

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

// A brokerError lists the error codes to inject for one request type.
type brokerError struct {
	key   kmsg.Key
	codes []*kerr.Error
}

// brokerErrors lists documented error codes from which an app must recover.
var brokerErrors = []brokerError{
	{kmsg.Produce, []*kerr.Error{
		kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.UnknownTopicOrPartition, kerr.KafkaStorageError,
		kerr.UnknownProducerID, kerr.OutOfOrderSequenceNumber, kerr.InvalidProducerEpoch, kerr.TransactionAbortable, kerr.InvalidTxnState,
		kerr.ProducerFenced, kerr.UnknownServerError, kerr.ConcurrentTransactions, kerr.CoordinatorNotAvailable,
	}},
	{kmsg.TxnOffsetCommit, []*kerr.Error{
		kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.RebalanceInProgress,
		kerr.ConcurrentTransactions, kerr.InvalidProducerEpoch, kerr.TransactionAbortable, kerr.InvalidTxnState, kerr.UnknownServerError,
		kerr.CoordinatorNotAvailable, kerr.RequestTimedOut, kerr.UnknownTopicOrPartition,
	}},
	{kmsg.OffsetCommit, []*kerr.Error{kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.NotCoordinator,
		kerr.RebalanceInProgress, kerr.UnknownServerError}},
	{kmsg.InitProducerID, []*kerr.Error{
		kerr.ConcurrentTransactions, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.RequestTimedOut, kerr.UnknownServerError,
	}},
	{kmsg.OffsetFetch, []*kerr.Error{kerr.UnstableOffsetCommit, kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.UnknownServerError}},
	{kmsg.Heartbeat, []*kerr.Error{kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.RebalanceInProgress, kerr.NotCoordinator}},
	{kmsg.JoinGroup, []*kerr.Error{kerr.CoordinatorLoadInProgress, kerr.NotCoordinator, kerr.UnknownMemberID}},
	{kmsg.SyncGroup, []*kerr.Error{kerr.RebalanceInProgress, kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.NotCoordinator}},
	// A stale worker can get OFFSET_OUT_OF_RANGE after the task's interim owner has purged the topic.
	{kmsg.Fetch, []*kerr.Error{kerr.NotLeaderForPartition, kerr.KafkaStorageError, kerr.UnknownTopicOrPartition,
		kerr.UnknownLeaderEpoch, kerr.UnknownServerError, kerr.OffsetOutOfRange}},
	{kmsg.ListOffsets, []*kerr.Error{kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.OffsetNotAvailable, kerr.UnknownServerError}},
}

// inject fails every nth request of the type, up to the given number of times. It affects all clients, so finish test
// setup first.
func (r brokerError) inject(c *kfake.Cluster, code *kerr.Error, nth, times int64) (hit *atomic.Int64) {
	var seen atomic.Int64
	hit = &atomic.Int64{}
	c.ControlKey(int16(r.key), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		if isACLProbe(req) || hit.Load() >= times || seen.Add(1)%nth != 0 {
			return nil, nil, false
		}
		resp := errorResponse(req, code.Code)
		if resp == nil {
			return nil, nil, false
		}
		hit.Add(1)
		return resp, nil, true
	})
	return hit
}

// isACLProbe reports whether a request only checks the app's authorization.
func isACLProbe(r kmsg.Request) bool {
	switch req := r.(type) {
	case *kmsg.HeartbeatRequest:
		return req.MemberID == ""
	case *kmsg.InitProducerIDRequest:
		return req.TransactionTimeoutMillis == 0
	}
	return false
}

// The app must produce the oracle's results after every transient broker error.
func TestTransientBrokerErrors(t *testing.T) {
	t.Parallel()
	for _, r := range brokerErrors {
		for _, code := range r.codes {
			t.Run(fmt.Sprintf("%s/%s", r.key.Name(), code.Message), simulated(func(t *testing.T) {
				seed := seedOf(t)
				rng := rand.New(rand.NewPCG(uint64(seed), 0))
				records := input(rng, 400)
				c := kafkatest.Fake(t)
				cluster(t, c.ListenAddrs(), records)
				cfg := configOf(c.ListenAddrs())
				cfg.TransactionTimeout, cfg.SessionTimeout = 5*time.Second, 6*time.Second
				nth, times := int64(2+rng.IntN(3)), int64(3)
				if r.key == kmsg.InitProducerID || r.key == kmsg.JoinGroup || r.key == kmsg.SyncGroup || r.key == kmsg.Heartbeat {
					nth, times = 1, 1
				}
				if r.key == kmsg.OffsetCommit { // all tasks commit their start offsets in one request, which may be the only one
					nth = 1
				}
				hit := r.inject(c, code, nth, times)
				run := (*stream.App).RunUntilEnd
				if r.key == kmsg.Heartbeat { // a bounded run could end before the first heartbeat
					run = (*stream.App).Run
				}
				i := start(t, &instance{cfg: cfg}, run)
				if r.key == kmsg.Heartbeat {
					kafkatest.Eventually(t, waitTimeout, func() error {
						if hit.Load() == 0 {
							return fmt.Errorf("no heartbeat yet")
						}
						return nil
					})
					more := input(rng, 100)
					fill(t, c.ListenAddrs(), more)
					records = append(records, more...)
					awaitCaughtUp(t, c.ListenAddrs())
					require.NoError(t, i.stop())
					i = start(t, &instance{cfg: cfg, fs: i.fs}, (*stream.App).RunUntilEnd)
				}
				require.NoError(t, i.wait())
				require.Positive(t, hit.Swap(times), "the error was not injected") // the swap also disables injection
				check(t, c.ListenAddrs(), records, i.fs)
			}))
		}
	}
}

// errorResponse builds a response with the given error code, or returns nil if the request has nothing to fail.
func errorResponse(r kmsg.Request, code int16) kmsg.Response {
	switch req := r.(type) {
	case *kmsg.ProduceRequest:
		return produceError(req, code, func(kmsg.ProduceRequestTopic) bool { return true })
	case *kmsg.TxnOffsetCommitRequest:
		resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
		for _, t := range req.Topics {
			rt := kmsg.NewTxnOffsetCommitResponseTopic()
			rt.Topic, rt.TopicID = t.Topic, t.TopicID
			for _, p := range t.Partitions {
				rp := kmsg.NewTxnOffsetCommitResponseTopicPartition()
				rp.Partition, rp.ErrorCode = p.Partition, code
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp
	case *kmsg.OffsetCommitRequest:
		resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		for _, t := range req.Topics {
			rt := kmsg.NewOffsetCommitResponseTopic()
			rt.Topic, rt.TopicID = t.Topic, t.TopicID
			for _, p := range t.Partitions {
				rp := kmsg.NewOffsetCommitResponseTopicPartition()
				rp.Partition, rp.ErrorCode = p.Partition, code
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp
	case *kmsg.FetchRequest:
		return fetchError(req, code)
	case *kmsg.ListOffsetsRequest:
		return listOffsetsError(req, code)
	case *kmsg.OffsetFetchRequest:
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		resp.ErrorCode = code
		for _, g := range req.Groups {
			rg := kmsg.NewOffsetFetchResponseGroup()
			rg.Group, rg.ErrorCode = g.Group, code
			resp.Groups = append(resp.Groups, rg)
		}
		return resp
	}
	return topLevelError(r, code)
}

// topLevelError builds the error response for request types with a single error code.
func topLevelError(r kmsg.Request, code int16) kmsg.Response {
	resp := r.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		resp.ErrorCode = code
	case *kmsg.HeartbeatResponse:
		resp.ErrorCode = code
	case *kmsg.JoinGroupResponse:
		resp.ErrorCode = code
	case *kmsg.SyncGroupResponse:
		resp.ErrorCode = code
	default:
		return nil
	}
	return resp
}

// produceError fails the selected topics with code, and all others with a retriable error.
func produceError(req *kmsg.ProduceRequest, code int16, which func(kmsg.ProduceRequestTopic) bool) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ProduceResponse)
	for _, t := range req.Topics {
		rt := kmsg.NewProduceResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := kmsg.NewProduceResponseTopicPartition()
			if rp.Partition, rp.ErrorCode = p.Partition, code; !which(t) {
				rp.ErrorCode = kerr.NotLeaderForPartition.Code
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// fetchError responds with session ID 0, which makes the client start a new fetch session. The broker never saw this
// request, so the old session would permanently lack any partitions that the request added.
func fetchError(req *kmsg.FetchRequest, code int16) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	for _, t := range req.Topics {
		rt := kmsg.NewFetchResponseTopic()
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			rp := kmsg.NewFetchResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, code
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if len(resp.Topics) == 0 {
		return nil
	}
	return resp
}

func listOffsetsError(req *kmsg.ListOffsetsRequest, code int16) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, t := range req.Topics {
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewListOffsetsResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p.Partition, code
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}
