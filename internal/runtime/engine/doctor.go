package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/data/remedy"
	"github.com/weirstream/weir/internal/job/describe"
	"github.com/weirstream/weir/internal/kafka/acl"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/storage/topics"
)

// A doctor runs the startup checks of an engine, and reports all problems instead of stopping at the first.
//
// It must change nothing on the cluster. It therefore never looks up a coordinator either, which would make a new cluster create
// its offsets and transaction state topics.
type doctor struct {
	*Engine
	report  *describe.Diagnosis
	timeout time.Duration // of each check

	// Set by connect.
	tls         tlsRecorder
	brokerCount int
	reachable   kadm.BrokerDetails // the brokers that responded
}

// Diagnose checks the cluster and adds the results to report. It does not use the state directory. Call it instead of Run.
func (e *Engine) Diagnose(ctx context.Context, report *describe.Diagnosis, timeout time.Duration) {
	d := &doctor{Engine: e, report: report, timeout: timeout}
	defer func() {
		if e.client != nil {
			e.client.Close()
		}
	}()
	d.checkQueryCredentials()
	if !d.connect(ctx) {
		return
	}
	e.catalog = client.NewCatalog(e.admin)
	for _, check := range []func(context.Context){d.checkProtocol, d.checkBrokerConfigs, d.checkACLs, d.checkTopics, d.checkClock} {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		check(ctx)
		cancel()
	}
}

// unfinished describes a check that failed with err.
func unfinished(err error) describe.Finding {
	return describe.Finding{
		Severity: describe.Unchecked, Problem: "the check could not finish: " + err.Error(),
		Fix: "fix the other problems first; if the brokers are slow, raise --timeout",
	}
}

// checkQueryCredentials adds problems with the certificates and tokens of the query port to the settings check.
func (d *doctor) checkQueryCredentials() {
	warning, err := d.queries.LoadCredentials()
	if err != nil {
		d.report.RejectSettings(err)
	} else if warning != nil {
		d.report.Begin(describe.CheckSettings).Add(describe.FindingOf(describe.Warning, warning, "correct the setting"))
	}
}

func (d *doctor) checkProtocol(ctx context.Context) {
	c := d.report.Begin(describe.CheckProtocol)
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, d.client)
	if err != nil {
		c.Add(unfinished(err))
		return
	}
	d.brokers = client.NewCapabilities(d.client, versions)
	switch err := d.brokers.Check(d.cfg.ExactlyOnce); {
	case err != nil:
		c.Add(describe.FindingOf(describe.Error, err, "use newer brokers"))
	case !d.cfg.ExactlyOnce:
		c.Summary = "at-least-once"
	default:
		c.Summary = fmt.Sprintf("exactly-once, with transaction protocol %s", d.brokers.TxnProtocol())
		if warning := d.brokers.TxnWarning(); warning != "" {
			c.Add(describe.Finding{Severity: describe.Warning, Problem: warning, Fix: "use Kafka 3.7 or newer"})
		}
	}
	missing, err := client.MissingRequests(ctx, d.client)
	if err != nil {
		c.Add(unfinished(err))
	}
	for _, r := range missing {
		c.Add(describe.Finding{
			Severity: describe.Warning, Problem: fmt.Sprintf("the brokers do not support %s; without it, %s", r.Key.Name(), r.Without),
			Fix: remedy.Choice("accept the limitation", "use brokers that support the request"),
		})
	}
}

func (d *doctor) checkACLs(ctx context.Context) {
	c := d.report.Begin(describe.CheckACLs)
	cfg := *d.cfg
	if cfg.Instance == "" { // the ID is generated at startup, so only a prefixed ACL can cover it
		cfg.Instance, cfg.Workers = "INSTANCE", 1
	}
	needed, optional, err := acl.Missing(ctx, d.client, aclResources(&cfg))
	const fix = "grant it; streamrun describe JOB --acls prints the commands"
	for _, p := range needed {
		c.Add(describe.Finding{Severity: describe.Error, Problem: "missing ACL: " + acl.List([]acl.Permission{p}), Fix: fix})
	}
	for _, p := range optional {
		problem := fmt.Sprintf("missing ACL: %s; without it, %s", acl.List([]acl.Permission{p}), p.Without)
		c.Add(describe.Finding{Severity: describe.Warning, Problem: problem, Fix: fix})
	}
	if err != nil {
		c.Add(unfinished(err))
	}
}

// checkTopics makes the topics check and the partitioning check.
func (d *doctor) checkTopics(ctx context.Context) {
	configs, partitioning := d.report.Begin(describe.CheckTopics), d.report.Begin(describe.CheckPartitioning)
	var problems []topics.Problem
	err := d.expandPatternsOnce(ctx, partitioning)
	if err == nil {
		problems, err = d.newTopicManager().Inspect(ctx)
	}
	for _, p := range problems {
		f := describe.Finding{Problem: p.Text, Fix: cmp.Or(p.Fix, remedy.Choice("deploy the previous topology", `see "streamrun plan"`))}
		if f.Topic, f.Severity = p.Topic, describe.Error; p.Warning {
			f.Severity = describe.Warning
		}
		if p.Kind == topics.Partitioning {
			partitioning.Add(f)
		} else {
			configs.Add(f)
		}
	}
	var unmatched *unmatchedPatternError
	switch {
	case errors.As(err, &unmatched):
		configs.Add(describe.Finding{
			Severity: describe.Error, Problem: err.Error(), Fix: remedy.Choice("create a matching topic", "grant Read on it"),
		})
		fallthrough
	case err == nil && slices.ContainsFunc(sourceTopics(d.cfg.Plan), d.isMissing):
		partitioning.Add(describe.Finding{
			Severity: describe.Unchecked, Problem: "the partition counts of the source topics are unknown",
			Fix: "make all source topics available first",
		})
	case err != nil:
		configs.Add(unfinished(err))
		partitioning.Add(unfinished(err))
	}
	for _, w := range topicWarnings(d.cfg.Plan, d.catalog) {
		configs.Add(w.finding())
	}
	configs.Summary = d.compressionAdvice()
}

// compressionAdvice recommends a codec if the job has internal topics and the settings choose none. It is not a warning, because the
// default is correct, and some services accept nothing else.
func (d *doctor) compressionAdvice() string {
	codecs, _ := d.client.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)
	if len(codecs) > 0 || d.client.OptValue(kgo.WithCompressor) != nil {
		return ""
	}
	for _, sub := range d.cfg.Plan.Subs {
		if len(sub.Stores)+len(sub.Repartitions) > 0 {
			return "written uncompressed; --compression snappy can halve the bytes for little CPU time"
		}
	}
	return ""
}

// isMissing reports whether a source topic does not exist and startup would not create it.
func (d *doctor) isMissing(topic string) bool {
	return d.catalog.Known(topic) == nil && !slices.Contains(d.cfg.Plan.EditTopics(), topic)
}

// unmatchedPatternError reports a source pattern for which startup would wait.
type unmatchedPatternError struct{ pattern string }

func (e *unmatchedPatternError) Error() string {
	return fmt.Sprintf("no topic matches the source pattern %q, so the application would wait at startup", e.pattern)
}

// expandPatternsOnce is like Engine.expandPatterns, but neither waits nor writes the inventory.
func (d *doctor) expandPatternsOnce(ctx context.Context, partitioning *describe.Check) error {
	if !d.patterns.hasPatterns() {
		return nil
	}
	m, err := d.newTopicManager().Match(ctx)
	if err != nil {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(m.Rejected)) {
		partitioning.Add(describe.Finding{
			Severity: describe.Warning, Topic: topic,
			Problem: fmt.Sprintf("topic %s matches a source pattern, but is skipped: %v", topic, m.Rejected[topic]),
			Fix:     "change the topic or the pattern",
		})
	}
	if n := m.UnmatchedPattern(d.cfg.Plan); n != nil {
		return &unmatchedPatternError{n.Name}
	}
	d.cfg.Plan = d.cfg.Plan.Expand(m.Topics)
	d.cfg.Plan.KeepPartitionCounts(m.Partitions)
	return nil
}
