package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/streamsql"
	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// pattern compiles a regular expression that ignores case, and in which a space stands for any white space.
func pattern(expr string) *regexp.Regexp {
	return regexp.MustCompile("(?is)" + strings.ReplaceAll(expr, " ", `\s+`))
}

var (
	word            = pattern(`\w+`)
	emit            = pattern(`emit on window close`)
	asOf            = pattern(`for system_time as of proctime\(\)`)
	watermarkClause = pattern(`,\s*watermark for (\w+)([^,]*)`)
	windowCall      = pattern(`\b(?:tumble|hop|session)\s*\(\s*(\w+)\s*,\s*([\w."]+)\s*,([^,)]+)(?:,([^,)]+))?\)`)
)

// goFunctions and postgresFunctions are the user-defined functions of the test files.
var goFunctions = []streamsql.Option{
	streamsql.Func("count_char", func(s, c string) int32 { return int32(strings.Count(s, c)) }),
	streamsql.Func("double_negative", func(n int64) int64 { return -2 * n }),
}

const postgresFunctions = `CREATE FUNCTION count_char(s text, c text) RETURNS int RETURN length(s) - length(replace(s, c, ''));
	CREATE FUNCTION double_negative(n bigint) RETURNS bigint RETURN -2 * n`

var otherTypes = map[string]*regexp.Regexp{
	" float8": pattern(` (double( precision)?|real)\b`), " int": pattern(` smallint\b`), " text": pattern(` string\b`),
}

// mapTypes replaces the column types that Weir lacks with the nearest ones.
func mapTypes(columns string) string {
	for name, others := range otherTypes {
		columns = others.ReplaceAllString(columns, name)
	}
	return columns
}

// closing returns the index of the first closing parenthesis from start on that has no opening one, or the length of sql.
func closing(sql string, start int) int {
	depth := 0
	for i := start; i < len(sql); i++ {
		switch sql[i] {
		case '(':
			depth++
		case ')':
			if depth--; depth < 0 {
				return i
			}
		}
	}
	return len(sql)
}

// createPlainView creates a view without its streaming clauses. Sessions and temporal joins get the right columns, but other rows.
func createPlainView(db *pgoracle.DB, sql string) error {
	sql = asOf.ReplaceAllString(emit.ReplaceAllString(sql, ""), "")
	sql = windowCall.ReplaceAllStringFunc(sql, func(call string) string {
		m := windowCall.FindStringSubmatch(call)
		if m[4] == "" {
			m[4] = m[3]
		}
		return fmt.Sprintf(`(/*%[1]s*/ SELECT *, window_start + %[4]s AS window_end FROM %[1]s,
			generate_series(date_bin(%[3]s, %[2]s, '1970-01-01'), %[2]s - %[4]s + '1 us', -%[3]s) window_start)`, m[1], m[2], m[3], m[4])
	})
	// Before version 16, every subquery needs an alias. That of a window function is the name of its table.
	for {
		err := db.Exec(sql)
		e, ok := errors.AsType[*pgconn.PgError](err)
		if !ok || !strings.Contains(e.Message, "must have an alias") {
			return err
		}
		start := len(string([]rune(sql)[:e.Position]))
		end, alias := closing(sql, start)+1, fmt.Sprint("unnamed", len(sql))
		if end > len(sql) {
			return err
		}
		if strings.HasPrefix(sql[start:], "/*") {
			alias = word.FindString(sql[start:])
		}
		sql = sql[:end] + " " + alias + " " + sql[end:]
	}
}
