package releasecheck

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/data/remedy"
)

// sqlEdits says in plain words how the tables and views of a finished comparison differ from the deployed ones.
type sqlEdits struct {
	*comparer
	parts map[*statement][]*Change
}

// reportByStatement returns the problems of the tables and views of a job with SQL, and adds their warnings.
func (c *comparer) reportByStatement() (problems []remedy.Problem) {
	if len(c.statements.list) == 0 {
		return nil
	}
	e := sqlEdits{c, map[*statement][]*Change{}}
	for i, change := range c.Changes {
		if s := change.statement; s != nil {
			c.Changes[i].Statement = s.Name
			e.parts[s] = append(e.parts[s], &c.Changes[i])
		}
	}
	problems = e.refusal()
	c.Restores, c.Backfills, c.Warnings = distinct(c.Restores), distinct(c.Backfills), distinct(c.Warnings)
	for i, stop := range c.stops {
		if s := stop.statement; s != nil {
			c.stops[i].reason = s.subject() + " " + e.difference(s)
		}
	}
	if len(problems) == 0 {
		for _, s := range c.statements.list {
			e.warnOfUnusedDrop(s)
		}
	}
	return problems
}

// wasInUse reports whether the deployed release has a topic.
func (e sqlEdits) wasInUse(part *Change) bool {
	stored := e.stored.Topics[part.Stored]
	return stored.Role != "" && stored.Unused == nil
}

// isAltered reports whether a topic is added, removed or computed in another way.
func (e sqlEdits) isAltered(part *Change) bool {
	if part.Node == nil {
		return e.wasInUse(part)
	}
	return !e.wasInUse(part) || e.storedEntry(part).IsRedefined(part.Node)
}

// difference continues the subject of a statement whose topics do not simply continue.
func (e sqlEdits) difference(s *statement) string {
	hadState := slices.ContainsFunc(e.parts[s], e.wasInUse)
	switch own, inputs := e.ownEdits(s), e.editedInputs(s); {
	case s.isRemoved():
		return "is no longer in the file"
	case own != "":
		return own
	case !hadState && slices.ContainsFunc(e.parts[s], func(part *Change) bool { return e.stored.Topics[part.Stored].Unused != nil }):
		return "is back after a release without it"
	case !hadState && s.deployed.Kind == "" && (e.stored.Statements != nil || s.Kind == "view"):
		return "is new"
	case len(inputs) > 0 && s.deployed.Kind != "":
		return "has changed only because of its input, " + enumerate(inputs)
	case len(inputs) > 0:
		return "has changed along with its input, " + enumerate(inputs)
	case !hadState:
		return "now has to keep rows for the views that read it"
	case s.deployed.Kind != "" && slices.ContainsFunc(e.parts[s], e.isAltered):
		return "has the same text, but the views that read it need other rows or columns of it"
	}
	return "is computed in another way than in the deployed version"
}

// ownEdits describes the edits of a statement's text and of its consistency, or returns "".
func (e sqlEdits) ownEdits(s *statement) string {
	var edits []string
	if clauses := differingKeys(s.deployed.Clauses, s.Clauses); len(clauses) > 0 {
		edits = append(edits, "has changed in its "+enumerate(clauses))
	}
	switch isDeployed := s.deployed.Kind != "" || slices.ContainsFunc(e.parts[s], e.wasInUse); {
	case !isDeployed || s.Serial == s.deployed.Serial:
	case s.Serial:
		edits = append(edits, "has changed from eventual to serial consistency")
	default:
		edits = append(edits, "has changed from serial to eventual consistency")
	}
	return strings.Join(edits, ", and ")
}

// differingKeys returns the keys whose values differ. It returns none if either map is unknown.
func differingKeys(was, is map[string]string) []string {
	if was == nil || is == nil {
		return nil
	}
	both := maps.Clone(was)
	maps.Copy(both, is)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(key string) bool { return was[key] == is[key] })
}

// editedInputs names the nearest statements upstream of s that have changed.
func (e sqlEdits) editedInputs(s *statement) (titles []string) {
	names := slices.Clone(s.Reads)
	for i := 0; i < len(names); i++ {
		in := e.statements.find(func(other *statement) bool { return other.Name == names[i] })
		if e.ownEdits(in) != "" || slices.ContainsFunc(e.parts[in], e.isAltered) {
			titles = append(titles, in.title())
			continue
		}
		for _, name := range in.Reads {
			names = appendOnce(names, name)
		}
	}
	return titles
}

// warnOfUnusedDrop warns of a call that seems to empty a view, but could only give up state after a later edit.
func (e sqlEdits) warnOfUnusedDrop(s *statement) {
	hasOrphan := slices.ContainsFunc(e.parts[s], func(part *Change) bool { return part.Node == nil })
	if len(s.stores) > 0 && !hasOrphan && slices.Contains(e.plan.SQL.Dropped(), s.Name) {
		e.Warnings = append(e.Warnings, fmt.Sprintf("%s uses all its state, so CALL dropped('%s') has no effect; remove the call",
			s.subject(), s.Name))
	}
}
