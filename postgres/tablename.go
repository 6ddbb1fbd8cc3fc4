package postgres

import (
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// tableName is a table name with an optional schema.
type tableName []string

// parseTable parses a name such as sales.orders, or "my.table" if it contains a dot. Case is preserved.
func parseTable(s string) tableName {
	var name tableName
	var part strings.Builder
	inQuotes := false
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"' && inQuotes && strings.HasPrefix(s[i+1:], `"`): // escaped quote
			part.WriteByte(c)
			i++
		case c == '"':
			inQuotes = !inQuotes
		case c == '.' && !inQuotes:
			name = append(name, part.String())
			part.Reset()
		default:
			part.WriteByte(c)
		}
	}
	return append(name, part.String())
}

func (n tableName) String() string { return strings.Join(n, ".") }

// quoted returns the name as a quoted SQL identifier.
func (n tableName) quoted() string { return pgx.Identifier(n).Sanitize() }

// withSuffix returns a name in the same schema.
func (n tableName) withSuffix(suffix string) tableName {
	return append(slices.Clone(n[:len(n)-1]), n[len(n)-1]+suffix)
}

func quoted(column string) string { return pgx.Identifier{column}.Sanitize() }

func quotedList(columns []string) string {
	all := make([]string, len(columns))
	for i, c := range columns {
		all[i] = quoted(c)
	}
	return strings.Join(all, ", ")
}

// literal returns s as an SQL string constant that does not depend on standard_conforming_strings.
func literal(s string) string {
	s = "'" + strings.ReplaceAll(s, "'", "''") + "'"
	if strings.Contains(s, `\`) {
		return "E" + strings.ReplaceAll(s, `\`, `\\`)
	}
	return s
}
