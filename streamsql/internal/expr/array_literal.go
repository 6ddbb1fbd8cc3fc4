package expr

import (
	"fmt"
	"regexp"

	"github.com/weirstream/weir/streamsql/internal/value"
)

// arrayElement is the syntax of an element of an array literal, without the backslashes that PostgreSQL also accepts outside quotes.
const arrayElement = `"(?:[^"\\]|\\.)*"|[^"\\{},[:space:]]+(?: +[^"\\{},[:space:]]+)*`

var (
	elementSyntax = regexp.MustCompile(arrayElement)
	arraySyntax   = regexp.MustCompile(`^\s*\{\s*(?:(?:` + arrayElement + `)\s*(?:,\s*(?:` + arrayElement + `)\s*)*)?\}\s*$`)
	arrayQuoting  = regexp.MustCompile(`\\(.)|"`)
)

// ArrayLiteral returns the elements of a literal with one dimension. They take their type from their context.
func ArrayLiteral(literal string) (elements []*Expr, _ error) {
	if !arraySyntax.MatchString(literal) {
		return nil, fmt.Errorf(`the array %.64q is invalid; write it as '{items,0,"other, text"}'`, literal)
	}
	for _, text := range elementSyntax.FindAllString(literal, -1) {
		e := Literal(arrayQuoting.ReplaceAllString(text, "$1"))
		if value.Lower(text) == "null" {
			e = Null()
		}
		elements = append(elements, e)
	}
	return elements, nil
}
