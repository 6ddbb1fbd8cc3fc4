package bind

import (
	"cmp"
	"slices"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

const defaultHistory = 24 * time.Hour

func (b *binder) tableOptions(t *plan.Table, options []*ast.Node) error {
	known := setters{
		"topic": topicOption(&t.Topic), "late": topicOption(&t.Late), "history": durationOption(&t.History),
		"idle": durationOption(&t.Idle), "max_ahead": durationOption(&t.MaxAhead),
	}
	name := t.Owner.Name
	isInput := slices.Contains(b.env.Inputs, name)
	if !isInput {
		addEncodingOptions(known, &t.Encoding)
		addDatabaseOptions(known, &t.Captured)
		known["exclude"] = excludeOption(t)
		known["advance_when_idle"] = boolOption(&t.AdvanceWhenIdle)
	}
	switch err := b.applyOptions(options, known); {
	case err != nil:
		return err
	case isInput && (t.Topic != "" || t.Delay+t.Idle+t.MaxAhead > 0):
		return t.At.Errorf("the program supplies the rows and the watermark of %s; remove the table's options topic, idle and max_ahead, "+
			"and the delay in its WATERMARK", name)
	case !isInput && t.Topic == "":
		return t.At.Errorf("table %s needs a topic to read; add WITH (topic = '%[1]s')", name)
	case t.TimeColumn < 0 && t.Idle+t.MaxAhead+t.History > 0:
		return t.At.Errorf("the options idle, max_ahead and history apply to event time; remove them, or give table %s a WATERMARK", name)
	case t.TimeColumn < 0 && t.Late != "":
		return t.At.Errorf("no row is late without event time; remove the option late, or give table %s a WATERMARK", name)
	case t.AdvanceWhenIdle && t.Idle == 0:
		return t.At.Errorf("advance_when_idle needs the time after which table %s is idle; add idle = '1 minute'", name)
	case t.PrimaryKey == nil && t.History > 0:
		return t.At.Errorf("the option history keeps earlier versions of a row, which needs a key; remove the option, "+
			"or give table %s a PRIMARY KEY", name)
	}
	t.History = cmp.Or(t.History, defaultHistory)
	if err := b.addCapture(t, options); err != nil {
		return err
	}
	if err := completeEncoding(t); err != nil {
		return err
	}
	return b.claimTopics(t.Topic, t.Late)
}
