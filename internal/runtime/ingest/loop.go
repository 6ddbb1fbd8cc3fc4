package ingest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/dataflow/flow"
	"github.com/weirstream/weir/internal/job/command"
	"github.com/weirstream/weir/internal/kafka/client"
	"github.com/weirstream/weir/internal/sys/sleep"
)

const (
	minBackoff = 100 * time.Millisecond
	// healthyAfter is how long a session without batches must last to end a series of failures.
	healthyAfter = time.Minute
	// resignAfter is the number of failures in a row after which a standby gets its turn.
	resignAfter = 6
)

// Source is stream.Source, which documents it.
type Source interface {
	// Open starts reading after the last committed position.
	Open(ctx context.Context, position []byte) error
	// Next blocks until a batch is available.
	Next(ctx context.Context) (records []*kgo.Record, position []byte, err error)
	// Ack reports that the last batch is committed.
	Ack(ctx context.Context) error
	// Close follows every Open.
	Close() error
}

// An Election chooses the active instance. It only keeps instances from fencing each other in turn: the producer epoch alone
// ensures that nothing is committed twice.
type Election interface {
	// Prepare is the first step of each session, before Kafka is contacted.
	Prepare(ctx context.Context) error
	// Acquire blocks until it has confirmed that this instance is the active one. It calls standingBy whenever it finds that another
	// is. The returned context ends with the role.
	Acquire(ctx context.Context, kafka *Cluster, standingBy func()) (Identity, context.Context, error)
	// Resign offers the role to another instance.
	Resign()
}

// An Observer receives a Loop's progress, on the Loop's goroutine.
type Observer interface {
	// StandingBy is called whenever another instance is found to be active.
	StandingBy()
	// Working is called when the source is open and no batch is left from an earlier session.
	Working(at Position)
	// Holding reports the batch that has been read but not committed, or nil.
	Holding(b *Batch)
	// Committed is called once for each batch that is known to be in Kafka.
	Committed(b *Batch)
	// Failed reports a transient error.
	Failed(err error, retryIn time.Duration)
}

// Loop copies a source into Kafka. It runs sessions, each of which has its own Kafka clients and ends at the first error. The source
// and its current batch outlive a session, because reopening a queue makes it redeliver messages, and restarts a snapshot.
type Loop struct {
	Config   *Config
	Source   Source
	Election Election
	Observer Observer
	Report   func(problems []error) // receives the source's calls of Host.Report, and nil when it is closed; optional

	runID        string // makes Position.Batch unique
	batches      int64
	warned       map[string]bool
	failures     int       // in a row
	workingSince time.Time // zero until the current session has opened the source

	isPositionHidden bool // see HidePosition

	isOpen  bool
	role    context.Context // the role in which the source was last used
	at      Position        // the last one known to be committed
	pending *Batch          // returned by Next and not yet acknowledged
}

// sourceError is an error of the source, as opposed to one of Kafka.
type sourceError struct{ error }

func (e sourceError) Unwrap() error { return e.error }

// Run returns nil when ctx is done, or the first permanent error.
func (l *Loop) Run(ctx context.Context) error {
	if err := command.CheckMayProcess(l.Config.Brokers); err != nil {
		return err
	}
	l.runID, l.warned = rand.Text(), map[string]bool{}
	defer l.closeSource()
	for {
		l.workingSince = time.Time{}
		err := l.session(ctx)
		fromSource := errors.As(err, new(sourceError))
		switch {
		case ctx.Err() != nil:
			return nil
		case !fromSource && isCodecRejected(err) && !l.Config.uncompressed:
			l.Config.uncompressed = true
			l.Config.Log.Warn("the brokers reject the compression codec; continuing without compression; if you have configured "+
				"a codec, it still applies, so remove that setting", "error", err)
		case l.Config.awaitsSizeRemedy(err):
			l.closeSource()
		case flow.IsPermanent(err) || !fromSource && client.Permanent(err):
			return err
		case errors.Is(err, errIsolated):
			continue
		case fromSource || l.Config.SourceKeepsBatch || l.hasPosition() && l.role.Err() != nil:
			l.closeSource()
		}
		if !l.workingSince.IsZero() && time.Since(l.workingSince) > healthyAfter {
			l.failures = 0
		}
		if l.failures++; l.failures%resignAfter == 0 {
			l.Election.Resign()
		}
		delay := sleep.Doubled(minBackoff, l.failures-1, l.Config.MaxBackoff)
		l.Observer.Failed(err, delay)
		if sleep.For(ctx, delay) != nil {
			return nil
		}
	}
}

// isCodecRejected reports whether err can mean that the brokers do not accept LZ4. Azure Event Hubs returns the second error for it.
func isCodecRejected(err error) bool {
	return errors.Is(err, kerr.UnsupportedCompressionType) || errors.Is(err, kerr.UnsupportedForMessageFormat)
}

// hasPosition reports whether the source is open and can resume from a position. Such a source is closed as soon as the role is
// lost, because the next active instance may need a resource that it holds, such as a replication slot.
func (l *Loop) hasPosition() bool {
	return l.isOpen && (l.at.Value != nil || l.pending != nil && l.pending.Position.Value != nil)
}

// session copies batches until an error occurs. It first resolves any unknown outcome of the previous session, in this order: the
// election stops other instances from starting, the new producer epoch ends open transactions, and the last position in Kafka then
// shows what was committed.
func (l *Loop) session(ctx context.Context) error {
	if l.hasPosition() {
		ctx = l.role
	}
	if err := l.Election.Prepare(ctx); err != nil {
		return err
	}
	// Before the election, so that an instance that cannot use Kafka leaves the role to one that can.
	kafka, err := Connect(ctx, l.Config, l.warnOnce)
	if err != nil {
		return err
	}
	defer kafka.Close()
	if err := kafka.EnsurePositionTopic(ctx, l.Config.Name); err != nil {
		return err
	}
	id, role, err := l.Election.Acquire(ctx, kafka, func() {
		l.closeSource()
		l.failures = 0
		l.Observer.StandingBy()
	})
	if err != nil {
		return err
	}
	l.role = role
	if err = l.lead(role, kafka, id); role.Err() != nil && !flow.IsPermanent(err) {
		if errors.As(err, new(sourceError)) {
			l.closeSource()
		}
		return context.Cause(role)
	}
	return err
}

// lead is the part of a session in which this instance is active.
func (l *Loop) lead(ctx context.Context, kafka *Cluster, id Identity) error {
	if err := kafka.checkDeadLetterTopic(ctx); err != nil {
		return err
	}
	if !l.Config.SourceKeepsBatch {
		if err := kafka.markStart(ctx, id); err != nil {
			return err
		}
	}
	p, err := kafka.StartProducer(ctx, id)
	if err != nil {
		return err
	}
	defer p.Close()
	if err := kafka.keepDeadLetters(ctx, p.Committed.equal(Position{})); err != nil {
		return err
	}
	ctx = WithHost(ctx, sessionHost{l, kafka})
	if err := l.resume(ctx, p); err != nil {
		return err
	}
	l.workingSince = time.Now()
	shown := l.at
	if l.isPositionHidden {
		shown.Value = []byte("hidden")
	}
	l.Observer.Working(shown)
	for ctx.Err() == nil {
		if err := l.next(ctx); err != nil {
			return sourceError{err}
		}
		if err := l.finish(ctx, p); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// resume brings the source in line with the position in Kafka.
func (l *Loop) resume(ctx context.Context, p *Producer) error {
	switch {
	case l.pending != nil && (p.Committed.equal(l.at) || p.Committed.equal(l.pending.Position)):
		return l.finish(ctx, p)
	case l.isOpen && p.Committed.equal(l.at):
		return nil
	}
	l.closeSource() // if it is open, another instance has committed meanwhile
	l.isOpen, l.at = true, p.Committed
	if err := l.Source.Open(ctx, bytes.Clone(l.at.Value)); err != nil {
		return sourceError{err}
	}
	return nil
}

// next sets l.pending. A batch with nothing to commit gets the current position.
func (l *Loop) next(ctx context.Context) error {
	records, position, err := l.Source.Next(ctx)
	if err != nil {
		return err
	}
	if len(position) > MaxPosition {
		return permanent(fmt.Errorf("the source returned a position of %d bytes; the limit is %d, so make its Next method "+
			"return a shorter position", len(position), MaxPosition))
	}
	for i, r := range records {
		if r == nil {
			return permanent(fmt.Errorf("the source returned a batch whose record %d is nil", i))
		}
		if cause := markedCause(r); cause != nil && flow.IsTransient(cause) { // the message is not at fault
			return cause
		}
	}
	l.pending = &Batch{Records: records, Position: l.at}
	if len(position) > 0 {
		l.pending.Position.Value = bytes.Clone(position)
	}
	if l.Config.SourceKeepsBatch {
		l.pending.Position.Batch = ""
	} else if len(records) > 0 || !l.pending.Position.equal(l.at) {
		l.batches++
		l.pending.Position.Batch = l.runID + "-" + strconv.FormatInt(l.batches, 10)
	}
	l.Observer.Holding(l.pending)
	return nil
}

// finish commits the pending batch unless Kafka has it, and acknowledges it.
func (l *Loop) finish(ctx context.Context, p *Producer) error {
	b := l.pending
	if !p.Committed.equal(b.Position) {
		if err := p.Commit(ctx, b); err != nil {
			return err
		}
	}
	if !l.at.equal(b.Position) {
		l.Observer.Committed(b)
	}
	l.at, l.pending = b.Position, nil
	l.Observer.Holding(nil)

	// Acknowledge even during shutdown, because a source without a position would deliver the batch again.
	acking, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.Config.TransactionTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(Grace, cancel) })()
	if err := l.Source.Ack(acking); err != nil {
		return sourceError{err}
	}
	l.failures = 0
	return nil
}

func (l *Loop) closeSource() {
	if !l.isOpen {
		return
	}
	l.isOpen, l.pending = false, nil
	l.Observer.Holding(nil)
	l.report(nil)
	if err := l.Source.Close(); err != nil {
		l.Config.Log.Warn("cannot close the source", "error", err)
	}
}

func (l *Loop) report(problems []error) {
	if l.Report != nil {
		l.Report(problems)
	}
}

// warnOnce logs a warning the first time that it is called with its message.
func (l *Loop) warnOnce(message string, args ...any) {
	if !l.warned[message] {
		l.warned[message] = true
		l.Config.Log.Warn(message, args...)
	}
}
