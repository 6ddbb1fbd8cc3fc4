package bind

import (
	"errors"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sqlc-dev/oliphant"
	"github.com/sqlc-dev/oliphant/ast"
	"github.com/sqlc-dev/oliphant/parser"

	"github.com/weirstream/weir/streamsql/internal/plan"
)

// Limits of a SQL file.
const (
	maxFileBytes       = 256 << 10
	maxStatementTokens = 20_000
	maxNesting         = 64  // of parentheses, brackets and CASE
	maxPasses          = 256 // of the parser over one token
	maxTreeDepth       = 400 // of the syntax tree, in which a + b + c has two levels
	maxColumns         = 1600
	maxNameBytes       = 63 // the parser would cut a longer name, which then matches no JSON field
	maxNodes           = 500
)

// A file is SQL text with the streaming clauses that PostgreSQL's grammar lacks. They are recorded here and overwritten before parsing,
// without changing any offset.
type file struct {
	name, text string
	// The binder removes each clause that it uses, and rejects the rest.
	watermarks map[int32]string   // the column, by the offset of the clause
	asOf       map[int32][]string // the column, or none for proctime(), by the offset of the table name
	onClose    map[int32]bool     // by the offset of the statement
}

func (f *file) position(offset int32) plan.Position {
	before := f.text[:min(max(int(offset), 0), len(f.text))]
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return plan.Position{File: f.name, Line: strings.Count(before, "\n") + 1, Column: utf8.RuneCountInString(line) + 1}
}

func (f *file) errorf(offset int32, format string, args ...any) error {
	return f.position(offset).Errorf(format, args...)
}

// parse returns the statements, each located at its first token.
func (f *file) parse() ([]*ast.RawStmt, error) {
	if len(f.text) > maxFileBytes {
		return nil, f.errorf(0, "the file has %d bytes, and the limit is %d; split it into several jobs", len(f.text), maxFileBytes)
	}
	for i, r := range f.text {
		if r == 0 || r == utf8.RuneError && !strings.HasPrefix(f.text[i:], string(r)) {
			return nil, f.errorf(int32(i), "this is not UTF-8 text; save the file as UTF-8")
		}
	}
	scanned, err := oliphant.Scan(f.text)
	if err != nil {
		return nil, f.syntaxError(f.text, err)
	}
	tokens := slices.DeleteFunc(scanned.Tokens, func(t *ast.ScanToken) bool {
		return t.Token == ast.Token_SQL_COMMENT || t.Token == ast.Token_C_COMMENT
	})
	s := &scanner{file: f, tokens: tokens, standard: []byte(f.text)}
	if err := s.scan(); err != nil {
		return nil, err
	}
	tree, err := oliphant.Parse(string(s.standard))
	if err != nil {
		return nil, f.syntaxError(string(s.standard), err)
	}
	return tree.Stmts, nil
}

func (f *file) syntaxError(parsed string, err error) error {
	offset := 0
	if syntax, ok := errors.AsType[*parser.Error](err); ok {
		for range syntax.Cursorpos - 1 { // it counts characters
			_, size := utf8.DecodeRuneInString(parsed[offset:])
			offset += size
		}
	}
	return f.errorf(int32(offset), "%v; jobs are written in PostgreSQL's dialect, see docs/reference/sql.md", err)
}

// A scanner checks the limits that protect the parser, and extracts the streaming clauses.
type scanner struct {
	*file
	tokens   []*ast.ScanToken
	standard []byte // the text without those clauses
}

// word returns a token in lower case. The end of the file ends a statement.
func (s *scanner) word(i int) string {
	if i < 0 || i >= len(s.tokens) {
		return ";"
	}
	word := s.text[s.tokens[i].Start:s.tokens[i].End]
	if strings.HasPrefix(word, `"`) {
		return word
	}
	return foldCase(word)
}

func (s *scanner) has(i int, words ...string) bool {
	for k, word := range words {
		if s.word(i+k) != word {
			return false
		}
	}
	return true
}

func (s *scanner) scan() error {
	s.watermarks, s.asOf, s.onClose = map[int32]string{}, map[int32][]string{}, map[int32]bool{}
	first := 0
	passes := []int{1} // for each open level of nesting, how often the parser may read its tokens
	for i, token := range s.tokens {
		switch s.word(i) {
		case ";":
			first, passes = i+1, passes[:1]
		case "(", "[", "case":
			passes = append(passes, passes[len(passes)-1]*s.attempts(i))
		case ")", "]", "end":
			passes = passes[:max(len(passes)-1, 1)]
		case "watermark":
			if s.has(i+1, "for") && s.has(i+3, "as") {
				s.watermarks[token.Start] = identifier(s.word(i + 2))
				s.overwrite(i, 4, "w int DEFAULT") // the parser reads the expression as the default of a column
			}
		case "for":
			if i > 0 && s.has(i+1, "system_time", "as", "of") {
				s.extractAsOf(i)
			}
		case "emit":
			if s.has(i+1, "on", "window", "close", ";") {
				s.onClose[s.tokens[first].Start] = true
				s.overwrite(i, 4, "")
			}
		}
		if token.Token == ast.Token_IDENT && len(identifier(s.word(i))) > maxNameBytes {
			return s.errorf(token.Start, "this name has more than %d bytes; shorten it, and if it is a column that reads a JSON field, "+
				"shorten that field's name too", maxNameBytes)
		}
		if passes[len(passes)-1] > maxPasses {
			return s.errorf(token.Start, "too many substring calls or subqueries in several parentheses are nested; move some into a view")
		}
		if len(passes)-1 > maxNesting {
			return s.errorf(token.Start, "this is nested more than %d levels deep; move a part of it into a view", maxNesting)
		}
		if i-first >= maxStatementTokens {
			return s.errorf(token.Start, "the statement has more than %d tokens; split it into views, or join a table of values", maxStatementTokens)
		}
	}
	return nil
}

// attempts returns how often the parser may read what token i opens. It backtracks: in ((SELECT 1) + 2), it reads the subquery once for
// each parenthesis before it, and it tries two grammars for the arguments of three functions. Nesting these takes exponential time.
func (s *scanner) attempts(i int) int {
	n := 1
	if slices.Contains([]string{"substring", "overlay", "json_object"}, s.word(i-1)) {
		n++
	}
	if slices.Contains([]string{"select", "with", "values", "table"}, s.word(i+1)) {
		for k := i - 1; s.word(k) == "("; k-- {
			n++
		}
	}
	return n
}

func (s *scanner) extractAsOf(i int) {
	table, at := s.tokens[i-1].Start, i+4
	switch {
	case s.has(at, "proctime", "(", ")"):
		s.asOf[table] = nil
		s.overwrite(i, 7, "")
	case s.has(at+1, ".") && !s.has(at+2, ";"):
		s.asOf[table] = []string{identifier(s.word(at)), identifier(s.word(at + 2))}
		s.overwrite(i, 7, "")
	case !s.has(at, ";"):
		s.asOf[table] = []string{identifier(s.word(at))}
		s.overwrite(i, 5, "")
	}
}

// overwrite replaces n tokens by text and spaces.
func (s *scanner) overwrite(i, n int, text string) {
	clause := s.standard[s.tokens[i].Start:s.tokens[i+n-1].End]
	copy(clause, text+strings.Repeat(" ", len(clause)))
}

// identifier returns the name that a quoted or unquoted word stands for.
func identifier(word string) string {
	if len(word) >= 2 && word[0] == '"' && word[len(word)-1] == '"' {
		return strings.ReplaceAll(word[1:len(word)-1], `""`, `"`)
	}
	return foldCase(word)
}

// foldCase lowers only ASCII letters, as PostgreSQL does for names.
func foldCase(word string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, word)
}
