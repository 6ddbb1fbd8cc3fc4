package bind

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

// clauseNames holds the words of messages for the fields of the syntax tree that begin a clause.
var clauseNames = map[protoreflect.Name]string{
	"target_list": "SELECT list", "distinct_clause": "DISTINCT clause", "from_clause": "FROM clause", "where_clause": "WHERE clause",
	"group_clause": "GROUP BY clause", "having_clause": "HAVING clause", "window_clause": "WINDOW clause", "with_clause": "WITH clause",
	"sort_clause": "ORDER BY clause", "limit_count": "LIMIT", "limit_offset": "OFFSET", "over": "OVER clause", "all": "UNION",
	"table_elts": "columns", "aliases": "column names", "col_names": "column names",
}

// clauseTexts holds a text for each kind of clause in a statement and its subqueries. It does not depend on the formatting.
type clauseTexts map[string][]byte

// recordStatement adds the table or view that has just been bound to Job.Statements.
func (b *binder) recordStatement(n *ast.Node) {
	if b.owner == nil {
		return
	}
	r, texts := b.catalog[b.owner.Name], clauseTexts{}
	texts.addMessage("", n.ProtoReflect())
	delete(texts, "") // the name
	if b.emitOnClose {
		texts["EMIT clause"] = nil
	}
	slices.Sort(b.reads)
	s := plan.Statement{Owner: b.owner, View: r.view, Reads: slices.Compact(b.reads), Clauses: map[string]string{}}
	for clause, text := range texts {
		s.Clauses[clause] = fmt.Sprintf("%.4x", sha256.Sum256(text))
	}
	b.job.Statements = append(b.job.Statements, s)
}

func (t clauseTexts) addMessage(clause string, m protoreflect.Message) {
	if option, ok := m.Interface().(*ast.DefElem); ok {
		clause = graph.OptionClause + option.Defname
	}
	if n, ok := m.Interface().(*ast.Node); ok && n.GetCollateClause() != nil { // it changes no result, so adding it is no edit
		t.addMessage(clause, n.GetCollateClause().Arg.ProtoReflect())
		return
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) || isOffset(string(f.Name())) {
			continue
		}
		inner := cmp.Or(clauseNames[f.Name()], clause)
		if !f.IsList() {
			t.addValue(inner, f, m.Get(f))
			continue
		}
		list := m.Get(f).List()
		for k := range list.Len() {
			t.addValue(inner, f, list.Get(k))
		}
	}
}

func (t clauseTexts) addValue(clause string, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	t[clause] = fmt.Appendf(t[clause], "%s(", f.Name())
	if f.Message() != nil {
		t.addMessage(clause, v.Message())
	} else {
		t[clause] = fmt.Appendf(t[clause], "%q", v.String())
	}
	t[clause] = append(t[clause], ')')
}

func isOffset(field string) bool {
	return strings.HasSuffix(field, "location") || strings.HasSuffix(field, "list_start") || strings.HasSuffix(field, "list_end")
}
