package dlq

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// RedriveOptions are the arguments of RedriveAll. The zero value redrives all open dead letters.
type RedriveOptions struct {
	Filter       Filter
	AllowRepeats bool     // accept the doubts that Warn receives
	DryRun       bool     // only read, which does not fence an Actor
	Tables       []string // topics that only tables read, for dead letters that do not say so

	Skip func(*RedriveError) // receives each selected dead letter that stays open; may be nil
	Warn func(string)        // receives each distinct doubt that AllowRepeats overrides, before its records are written; may be nil
}

// A RedriveResult counts the selected dead letters by outcome.
type RedriveResult struct {
	Redriven int            // in committed transactions
	ByTopic  map[string]int // accepted, also in a dry run
	Doubtful int            // skipped for lack of AllowRepeats
	Refused  int            // skipped for any other reason
	Outdated int            // those of Refused that no result lacks: unedited rows whose key has a later record
}

// RedriveAll redrives the selected dead letters of a topic, and deletes the closed ones. The result is valid even with an error.
func RedriveAll(ctx context.Context, client *kgo.Client, topic string, o RedriveOptions) (RedriveResult, error) {
	d := &redrive{RedriveOptions: o, rows: map[string]*rowIndex{}, inputs: map[string]*appInputs{}, warned: map[string]bool{}}
	d.result.ByTopic = map[string]int{}
	var err error
	if o.DryRun {
		if d.topic, err = Open(ctx, client, topic); err == nil {
			err = d.run(ctx)
		}
		return d.result, err
	}
	if d.actor, err = Begin(ctx, client, topic, Redriven); err != nil {
		return d.result, err
	}
	defer d.actor.End()
	d.topic, d.actor.beforeCommit = d.actor.Topic, d.verifyRows
	if err = d.run(ctx); err == nil {
		err = d.actor.Commit(ctx)
	}
	d.result.Redriven = d.actor.Done
	if err == nil && d.actor.Done > 0 {
		err = d.actor.Trim(ctx)
	}
	return d.result, err
}

// A redrive is one call of RedriveAll.
type redrive struct {
	RedriveOptions
	topic  *Topic
	actor  *Actor                // nil in a dry run
	rows   map[string]*rowIndex  // by source topic
	groups *groupIndex           // nil until it is needed
	inputs map[string]*appInputs // by application
	warned map[string]bool
	result RedriveResult
}

func (d *redrive) run(ctx context.Context) error {
	if err := d.loadRows(ctx); err != nil {
		return err
	}
	return d.topic.Each(ctx, func(l *Letter) error {
		if !d.Filter.Match(l) {
			return nil
		}
		err := d.send(ctx, l)
		if refused, ok := errors.AsType[*RedriveError](err); ok {
			d.result.Refused++
			d.skip(refused)
			return nil
		}
		return err
	})
}

func (d *redrive) send(ctx context.Context, l *Letter) error {
	if err := d.topic.LoadValue(ctx, l); err != nil {
		return err
	}
	r, doubts, err := d.prepare(l)
	if err != nil {
		return err
	}
	if err := d.checkReader(ctx, l); err != nil {
		return err
	}
	// One flag accepts all doubts, so the user must see them all.
	if doubt := d.checkGroups(ctx, l); doubt != "" {
		doubts = append(doubts, doubt)
	}
	if len(doubts) > 0 && !d.AllowRepeats {
		d.result.Doubtful++
		d.skip(&RedriveError{l.ID, strings.Join(doubts, "; it also ")})
		return nil
	}
	for _, doubt := range doubts {
		d.warn("a redriven record " + doubt)
	}
	d.addRow(l, r)
	d.result.ByTopic[r.Topic]++
	if d.DryRun {
		return nil
	}
	return d.actor.Close(ctx, l, r)
}

// prepare returns the record that redrives l, and the doubts about its effect on the job. Without such a doubt, the record carries no
// consent: the user has passed AllowRepeats for another reader or another dead letter, and the job may know of a risk that was not stated.
func (d *redrive) prepare(l *Letter) (r *kgo.Record, doubts []string, _ error) {
	if doubt := l.Doubt(); doubt != "" {
		doubts = append(doubts, "may take effect twice: "+doubt)
	}
	rowDoubt, err := d.checkRow(l)
	if err != nil {
		return nil, nil, err
	}
	if rowDoubt != "" {
		doubts = append(doubts, rowDoubt)
	}
	if d.AllowRepeats && len(doubts) > 0 {
		l.Force()
	}
	if r, err = d.topic.Redrive(l); errors.As(err, new(*RedriveError)) && d.AllowRepeats {
		// With consent, a record that is too large omits its saved input.
		l.Force()
		r, err = d.topic.Redrive(l)
		doubts = append(doubts, "may take effect twice: its topic has no room for the saved input of operator "+l.Operator)
	}
	return r, doubts, err
}

// checkReader refuses a record that its application would never read, and so could not return either.
func (d *redrive) checkReader(ctx context.Context, l *Letter) (err error) {
	if l.App == "" {
		return nil
	}
	if d.inputs[l.App] == nil {
		if d.inputs[l.App], err = readInputs(ctx, d.topic.client, l.App); err != nil {
			return fmt.Errorf("cannot tell which topics application %s reads; run the command again: %w", l.App, err)
		}
	}
	if topic := l.Destination(); d.inputs[l.App].lacks(topic) {
		return &RedriveError{l.ID, fmt.Sprintf("came from topic %s, which application %s no longer reads; start a release that reads it, "+
			"or produce the record to a current source and purge the dead letter", topic, l.App)}
	}
	return nil
}

func (d *redrive) skip(e *RedriveError) {
	if d.Skip != nil {
		d.Skip(e)
	}
}

func (d *redrive) warn(text string) {
	if d.Warn != nil && !d.warned[text] {
		d.warned[text] = true
		d.Warn(text)
	}
}
