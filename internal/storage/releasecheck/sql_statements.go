package releasecheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// The author of a SQL file knows tables and views, and none of the stores that they are compiled to. Compare judges stores as in any job,
// and then reports them by statement. Comparison.Changes keeps the details.

// A statement is a table or view of the topology, or of the stored state. Where is empty if the topology no longer has it.
type statement struct {
	graph.Statement
	deployed graph.Definition // zero if it is new, or if that is unknown
	stores   []*graph.Node
}

func (s *statement) isRemoved() bool { return s.Where == "" }

func (s *statement) title() string { return s.Kind + " " + s.Name }

func (s *statement) subject() string {
	if s.isRemoved() {
		return s.title()
	}
	return s.title() + " at " + s.Where
}

// statements finds the statement of a store or internal topic. It is empty for a job without SQL.
type statements struct {
	list   []*statement          // in the order of the file, and then the removed ones
	byPart map[string]*statement // by Change.Name
}

// EditedStatements returns the tables and views of p that are new or differ from the recorded ones in more than their options, and the
// views that read such a view. It returns none if inv is nil or has no definitions.
func EditedStatements(inv *inventory.Inventory, p *graph.Plan) (edited []string) {
	if inv == nil || inv.Statements == nil {
		return nil
	}
	editedViews := map[string]bool{}
	isComputed := func(clause string) bool { return !strings.HasPrefix(clause, graph.OptionClause) }
	for _, s := range p.SQL.Statements() {
		deployed, isRecorded := inv.Statements[s.StoredName]
		readsEdited := slices.ContainsFunc(s.Reads, func(name string) bool { return editedViews[name] })
		if !isRecorded || readsEdited || slices.ContainsFunc(differingKeys(deployed.Clauses, s.Clauses), isComputed) {
			edited, editedViews[s.Name] = append(edited, s.Name), s.Kind == "view"
		}
	}
	return edited
}

func statementsOf(p *graph.Plan, stored *inventory.Inventory) (all statements) {
	declared := map[*graph.Statement]*statement{}
	for _, s := range p.SQL.Statements() {
		declared[s] = &statement{Statement: *s, deployed: stored.Statements[s.StoredName]}
		all.list = append(all.list, declared[s])
	}
	for _, n := range p.Nodes {
		if s := declared[p.SQL.StatementOf(n)]; s != nil {
			put(&all.byPart, n.Declared(), s)
			if n.Kind == graph.Stateful {
				s.stores = append(s.stores, n)
			}
		}
	}
	return all
}

func (all *statements) find(matches func(*statement) bool) *statement {
	if i := slices.IndexFunc(all.list, matches); i >= 0 {
		return all.list[i]
	}
	return nil
}

// of returns the statement of a node, or nil.
func (all *statements) of(n *graph.Node) *statement {
	if n.Kind == graph.Sink { // it has the name of its topic
		return nil
	}
	return all.byPart[n.Declared()]
}

// nameOf returns the name by which the user knows a store or sink.
func (all *statements) nameOf(n *graph.Node) string {
	if s := all.of(n); s != nil {
		return s.Name
	}
	return n.Declared()
}

// addOrphan finds the statement of a topic that the topology no longer has. Only generated topics have a signature.
func (all *statements) addOrphan(orphan *Change, stored *inventory.Inventory) {
	orphan.statement = all.byPart[orphan.Name]
	name, suffix, _ := strings.Cut(orphan.Name, "-")
	deployed, isRecorded := stored.Statements[name]
	isGenerated := stored.Topics[orphan.Stored].Signature != "" || (isRecorded && orphan.Role == inventory.DatabaseLog)
	if len(all.list) == 0 || !isGenerated {
		return
	}
	s := all.find(func(s *statement) bool { return s.StoredName == name })
	if s == nil {
		s = &statement{Statement: graph.Statement{Name: name, StoredName: name}, deployed: deployed}
		s.Kind = cmp.Or(deployed.Kind, "view")
		if suffix == "rows" || suffix == "serial" {
			s.Kind = "table"
		}
		all.list = append(all.list, s)
	}
	orphan.statement = s
	put(&all.byPart, orphan.Name, s)
}

// droppedWithStatement reports whether CALL dropped names the statement of an orphan. That never gives up records on their way to a
// remaining store or to a database.
func (c *comparer) droppedWithStatement(orphan *Change) bool {
	s := c.statements.byPart[orphan.Name]
	if s == nil || orphan.Role == inventory.DatabaseLog {
		return false
	}
	if orphan.Role == inventory.Repartition && c.stored.Outline.FeedsAnyOf(orphan.Stored, c.Next.Outline) {
		return false
	}
	if dropped := c.plan.SQL.Dropped(); !slices.Contains(dropped, s.Name) && !slices.Contains(dropped, s.StoredName) {
		return false
	}
	c.AppliedDrops = append(c.AppliedDrops, orphan.Name)
	return true
}

// storedAs returns the note for a renamed store or statement.
func storedAs(name string) string { return "stored as " + name }

// ByStatement returns changes for display, in which the topics of each table or view of a SQL file are one entry without Topic and Node.
func (c *Comparison) ByStatement(changes []Change) (merged []Change) {
	parts := map[*statement][]Change{}
	for _, change := range changes {
		s := c.statements.byPart[change.Name]
		parts[s] = append(parts[s], change)
	}
	for _, s := range c.statements.list {
		if len(parts[s]) > 0 {
			merged = append(merged, s.merge(parts[s]))
		}
	}
	return append(merged, parts[nil]...)
}

// precedence orders the actions by which of them describes a statement whose stores have several.
var precedence = []Action{Kept, Renamed, StartsEmpty, Dropped, Orphaned, Migrated, Rekeyed, Backfilled, Incomplete, Incompatible}

func (s *statement) merge(parts []Change) Change {
	merged := Change{Name: s.Name, Role: s.Kind}
	if !s.isRemoved() {
		merged.note("at %s", s.Where)
	}
	if s.StoredName != s.Name {
		merged.Notes = append(merged.Notes, storedAs(s.StoredName))
	}
	weight := func(part Change) int {
		w := slices.Index(precedence, part.Action)
		if part.Role == inventory.Changelog {
			w += len(precedence)
		}
		if part.Node != nil {
			w += 2 * len(precedence)
		}
		return w
	}
	main := slices.MaxFunc(parts, func(a, b Change) int { return weight(a) - weight(b) })
	merged.Action = main.Action
	for _, part := range parts {
		merged.Stored, merged.Start = cmp.Or(merged.Stored, part.Stored), cmp.Or(main.Start, merged.Start, part.Start)
		if merged.Bytes < 0 || part.Bytes < 0 {
			merged.Bytes = -1
		} else {
			merged.Bytes += part.Bytes
		}
		notes := part.Notes
		if part.Node == nil && part.Role == inventory.Changelog && !s.isRemoved() {
			notes = []string{fmt.Sprintf("the state of an earlier query is %s", part.Action)}
		}
		for _, note := range notes {
			if part.Node == nil || note != storedAs(part.Node.Name) {
				merged.Notes = appendOnce(merged.Notes, note)
			}
		}
	}
	return merged
}

func appendOnce[T comparable](list []T, v T) []T {
	if slices.Contains(list, v) {
		return list
	}
	return append(list, v)
}

// enumerate joins words as in "a, b and c".
func enumerate(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

func put[V any](m *map[string]V, key string, value V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = value
}
