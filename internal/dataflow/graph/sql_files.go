package graph

import (
	"log/slog"
	"slices"
	"strings"
)

// SQLFiles lists the files that were compiled into a topology.
type SQLFiles []*SQLFile

// AddSQLFile notes the file from which some operators were compiled.
func (g *Graph) AddSQLFile(file *SQLFile) { g.SQL = append(g.SQL, file) }

// Statements returns the tables and views, each after those that it reads.
func (files SQLFiles) Statements() (all []*Statement) {
	for _, f := range files {
		all = append(all, f.Statements...)
	}
	return all
}

// StatementOf returns the table or view that has a store, repartition topic or database sink. It returns nil for other nodes.
func (files SQLFiles) StatementOf(n *Node) *Statement {
	if n.Kind != Stateful && n.Kind != RepartitionSink && n.Kind != Database {
		return nil
	}
	name, _, _ := strings.Cut(n.Declared(), "-")
	for _, f := range files {
		i := slices.IndexFunc(f.Statements, func(s *Statement) bool { return s.Name == name })
		if i >= 0 && strings.HasPrefix(n.Where, f.Name+":") {
			return f.Statements[i]
		}
	}
	return nil
}

// IsSerial reports whether all inputs of a sub-topology are the tables of a file with serial consistency.
func (files SQLFiles) IsSerial(sub *Sub) bool {
	return !slices.ContainsFunc(sub.Sources, func(in *Node) bool {
		if in.Kind != RepartitionSource {
			return true
		}
		s := files.StatementOf(in.Twin)
		return s == nil || !s.Serial
	})
}

// Dropped lists the tables and views that CALL dropped names.
func (files SQLFiles) Dropped() (all []string) {
	for _, f := range files {
		all = append(all, f.Dropped...)
	}
	return all
}

// reductionsOf returns the reductions that can apply to the rows of a store or repartition topic.
func (files SQLFiles) reductionsOf(name string) (all []*Reduction) {
	for _, f := range files {
		for _, r := range f.Reductions {
			if slices.Contains(r.Holders, name) {
				all = append(all, r)
			}
		}
	}
	return all
}

// Warnings returns the compiler's warnings.
func (files SQLFiles) Warnings() (all []string) {
	for _, f := range files {
		all = append(all, f.Warnings...)
	}
	return all
}

// SetLog sets the logger for warnings about records.
func (files SQLFiles) SetLog(log *slog.Logger) {
	for _, f := range files {
		f.SetLog(log)
	}
}
