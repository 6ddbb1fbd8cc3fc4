package bind

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/plan"
	"github.com/weirstream/weir/streamsql/internal/value"
)

const maxPartitions = 10_000

func (b *binder) createView(header *ast.IntoClause, query *ast.Node, materialized bool) error {
	owner, err := b.newOwner(header.Rel)
	if err != nil {
		return err
	}
	v := &plan.View{Owner: owner, Materialized: materialized}
	b.owner, b.emitOnClose = &v.Owner, b.onClose[b.at]
	delete(b.onClose, b.at)
	key, err := b.viewOptions(v, header.Options)
	if err != nil {
		return err
	}
	r, err := (&scope{binder: b}).subquery(query)
	if err != nil {
		return err
	}
	if r.names, err = renamed(r.names, header.ColNames); err != nil {
		return b.locate(header.Rel, err)
	}
	for i, name := range r.names {
		if slices.Contains(r.names[:i], name) {
			return v.At.Errorf("view %s has two columns named %s; rename one with AS", v.Name, name)
		}
		v.Columns = append(v.Columns, value.Column{Name: name, Type: r.relation.Columns[i].Type, Quoted: true})
	}
	if err := checkViewFormat(v); err != nil {
		return err
	}
	if v.Key, err = columnIndexes(r.names, key); err != nil {
		return v.At.Errorf("option key: %v", err)
	}
	if b.emitOnClose && !r.relation.AppendOnly() {
		return v.At.Errorf("view %s has EMIT ON WINDOW CLOSE, but its rows can be updated; remove that clause, or group by the "+
			"window_start of tumble, hop or session. The window must read a table that has a WATERMARK and no primary key", v.Name)
	}
	if b.emitOnClose && !slices.ContainsFunc(b.job.Nodes, func(n plan.Node) bool {
		windowed, ok := n.(interface{ IsFinal() bool })
		return ok && n.Info().Owner == b.owner && windowed.IsFinal()
	}) {
		return v.At.Errorf("view %s groups by no window that closes, and emits its rows at once; remove EMIT ON WINDOW CLOSE", v.Name)
	}
	v.Relation, r.view, r.hasPolicy = r.relation, v, b.hasPolicy
	b.catalog[v.Name], b.job.Views = r, append(b.job.Views, v)
	return nil
}

// viewOptions applies the options of a view, and returns the column names in its key option.
func (b *binder) viewOptions(v *plan.View, options []*ast.Node) (key []string, err error) {
	known := setters{"partitions": func(text string) (err error) {
		if v.Partitions, err = strconv.Atoi(text); err != nil || v.Partitions < 1 || v.Partitions > maxPartitions {
			return fmt.Errorf("use a number from 1 to %d", maxPartitions)
		}
		return nil
	}}
	if v.Materialized {
		known["topic"] = topicOption(&v.Topic)
		known["format"] = choiceOption(&v.Format, plan.JSON, plan.Avro)
		addDatabaseOptions(known, &v.Target)
		known["key"] = func(text string) error {
			for name := range strings.SplitSeq(text, ",") {
				key = append(key, identifier(strings.TrimSpace(name)))
			}
			return nil
		}
	}
	if err := b.applyOptions(options, known); err != nil {
		return nil, err
	}
	if err := b.claimDatabaseTable(v.Target); err != nil {
		return nil, err
	}
	return key, b.claimTopics(v.Topic, "")
}

// columnIndexes returns the positions of wanted in names.
func columnIndexes(names, wanted []string) (columns []int, err error) {
	for _, name := range wanted {
		i := slices.Index(names, name)
		if i < 0 || slices.Contains(columns, i) {
			return nil, fmt.Errorf("column %q is unknown or repeated; the columns are %s", name, listNames(names))
		}
		columns = append(columns, i)
	}
	return columns, nil
}

// renamed replaces the first names by a list of aliases.
func renamed(names []string, aliases []*ast.Node) ([]string, error) {
	if len(aliases) > len(names) {
		return nil, fmt.Errorf("%d column names are given for %d columns; remove some", len(aliases), len(names))
	}
	return append(words(aliases), names[len(aliases):]...), nil
}

func listNames(names []string) string {
	const most = 30
	if len(names) > most {
		return strings.Join(names[:most], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}
