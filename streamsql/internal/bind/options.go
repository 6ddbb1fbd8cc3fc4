package bind

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

// setters maps the options of a statement to the functions that apply them.
type setters map[string]func(text string) error

// applyOptions applies a WITH clause. It adds the options of the error policy to known.
func (b *binder) applyOptions(options []*ast.Node, known setters) error {
	policy := func(set func(string) error) func(string) error {
		return func(text string) error {
			if b.hasPolicy {
				return errors.New("give either dead_letters or on_error")
			}
			b.hasPolicy = true
			return set(text)
		}
	}
	known["dead_letters"] = policy(topicOption(&b.owner.Policy.DeadLetters))
	known["on_error"] = policy(func(text string) error {
		if b.owner.Policy.Skip = text == "skip"; text != "skip" && text != "fail" {
			return errors.New("use 'fail' or 'skip', or the option dead_letters")
		}
		return nil
	})
	seen := map[string]bool{}
	for _, n := range options {
		o := n.GetDefElem()
		text := o.Arg.GetString_().GetSval()
		switch {
		case known[o.Defname] == nil:
			return b.fail(o, "unknown option %s; this statement has %s", o.Defname, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		case seen[o.Defname]:
			return b.fail(o, "option %s is given twice; remove one", o.Defname)
		case o.Arg.GetInteger() != nil:
			text = strconv.Itoa(int(o.Arg.GetInteger().Ival))
		case o.Arg.GetString_() == nil:
			return b.fail(o, "option %s needs a value in single quotes", o.Defname)
		}
		if err := known[o.Defname](text); err != nil {
			return b.fail(o, "option %s: %v", o.Defname, err)
		}
		seen[o.Defname] = true
	}
	return nil
}

var topicName = regexp.MustCompile(`^[\w.-]{1,249}$`)

func topicOption(topic *string) func(string) error {
	return func(text string) error {
		if *topic = text; !topicName.MatchString(text) || text == "." || text == ".." {
			return fmt.Errorf("%q is not a topic name; use up to 249 ASCII letters, digits, '.', '_' and '-'", text)
		}
		return nil
	}
}

func boolOption(on *bool) func(string) error {
	return func(text string) error {
		v, err := value.Parse(trueConstant.Type, text)
		if err != nil {
			return errors.New("use 'true' or 'false'")
		}
		*on = v.Bool()
		return nil
	}
}

func durationOption(d *time.Duration) func(string) error {
	return func(text string) error {
		v, err := value.Parse(intervalType, text)
		if err == nil {
			*d, err = duration(v, time.Millisecond)
		}
		return err
	}
}

// duration converts an interval that measures event time.
func duration(v value.Value, least time.Duration) (time.Duration, error) {
	if v.Kind() == value.Interval {
		if d, ok := plan.Duration(v); ok && d >= least && d%time.Millisecond == 0 {
			return d, nil
		}
	}
	return 0, fmt.Errorf("use a constant interval of whole milliseconds from %v to 3660 days, such as '5 minutes'; "+
		"for months, group by date_trunc", max(least, 0))
}
