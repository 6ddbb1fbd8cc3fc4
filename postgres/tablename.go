package postgres

import (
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

func quoted(column string) string { return pgx.Identifier{column}.Sanitize() }
