package operator

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/data/eventtime"
	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/dataflow/flow"
)

// WithDecodePolicy applies an error policy to the records of a RepartitionSource whose key or value a serde encoded but cannot decode.
// The policy must be nil for the topics of table aggregations and foreign-key joins: their records depend on each other, so skipping
// one would leave a wrong result. A record that the application has not written stops it under every policy.
func WithDecodePolicy(source flow.Source, node int32, p *flow.Policy) flow.Source {
	return &decodePolicySource{source, node, p}
}

type decodePolicySource struct {
	flow.Source
	node   int32
	policy *flow.Policy
}

// Read implements flow.Source.
func (s *decodePolicySource) Read(c *flow.Context, rec *kgo.Record) (int64, bool) {
	ms, forwarded := s.Source.Read(c, rec)
	if !forwarded && hasCarriedWatermark(rec) {
		s.reject(c)
	}
	return ms, forwarded
}

// reject replaces the serde's error, with which the source has failed the task.
func (s *decodePolicySource) reject(c *flow.Context) {
	failed, ok := errors.AsType[*flow.RecordError](c.Err)
	if !ok || flow.IsTransient(failed) {
		return
	}
	const redeploy = "deploy a version whose serde decodes it"
	switch {
	case s.policy == nil:
		failed.Err = fmt.Errorf("%w; skipping a change of a table would leave a wrong result, so %s", failed.Err, redeploy)
	case s.policy.Action == flow.Stop:
		failed.Err = fmt.Errorf("%w"+remedy.List(redeploy, "handle such records with "+remedy.OperatorPolicy.In(c.Env.Language)), failed.Err)
	default:
		c.Err = nil
		c.Reject(s.policy, s.node, flow.Undecodable, failed.Err, 1)
	}
}

func hasCarriedWatermark(rec *kgo.Record) bool {
	if len(rec.Headers) == 0 || rec.Headers[0].Key != flow.CarriedHeader {
		return false
	}
	_, _, err := eventtime.ParseCarried(rec.Headers[0].Value, rec.Timestamp.UnixMilli())
	return err == nil
}
