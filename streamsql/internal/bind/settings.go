package bind

import (
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

// set binds a SET statement, which applies to the whole file.
func (b *binder) set(s *ast.VariableSetStmt) error {
	if earlier, ok := b.settings[s.Name]; ok {
		return b.errorf(b.at, "%s is already set in line %d; remove one of them", s.Name, earlier.Line)
	}
	var text string
	if len(s.Args) == 1 {
		text = s.Args[0].GetAConst().GetSval().GetSval()
	}
	switch at := b.position(b.at); {
	case s.Name == "application_name" && text != "":
		b.job.Application = text
	case s.Name == "consistency" && (text == plan.Serial || text == plan.Eventual):
		b.job.Consistency = text
	case s.Name == "timezone" && strings.EqualFold(text, "UTC"):
		b.job.StatesUTC = true
	default:
		return at.Errorf("this setting or its value is not supported; write SET application_name = 'name', SET TIME ZONE 'UTC', " +
			"or SET consistency = 'serial' or 'eventual', and pass other settings as flags or in a configuration file")
	}
	b.settings[s.Name] = b.position(b.at)
	return nil
}
