package fileimport

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// errRescan signals that a row changed an inferred type or format, so that earlier rows must be parsed again.
var errRescan = errors.New("an inferred column type or format changed, so the file must be read again")

// A numberParser parses the numbers of one file and infers whether they use a decimal point or a decimal comma.
type numberParser struct {
	decimal        rune // 0 until known
	inferredFrom   occurrence
	ambiguousPoint occurrence // first number like 1.234, which is an integer if the file uses decimal commas
	ambiguousComma occurrence // first number like 1,234
}

// An occurrence is a value and its line number.
type occurrence struct {
	line int
	text string
}

var (
	plain   = regexp.MustCompile(`^[-+]?(\d+(\.\d*)?|\.\d+)([eE][-+]?\d+)?$`)
	grouped = regexp.MustCompile(`^[-+]?\d{1,3}([,'\x{a0}\x{2009}\x{202f} ]\d{3})+(\.\d+)?$`)
	// The same with point and comma exchanged.
	plainComma   = regexp.MustCompile(`^[-+]?(\d+(,\d*)?|,\d+)([eE][-+]?\d+)?$`)
	groupedComma = regexp.MustCompile(`^[-+]?\d{1,3}([.'\x{a0}\x{2009}\x{202f} ]\d{3})+(,\d+)?$`)
)

func (n *numberParser) parse(text string, line int) (json.Number, error) {
	text = strings.TrimSpace(text)
	here := occurrence{line, text}
	if strings.IndexByte(text, ',') < 0 && isCanonical(text) && (n.decimal == '.' || strings.IndexByte(text, '.') < 0) {
		return json.Number(text), nil // common case
	}
	byPoint, isPoint := normalizeNumber(text, '.')
	byComma, isComma := normalizeNumber(text, ',')
	switch {
	case !isPoint && !isComma:
		return "", fmt.Errorf("%q is not a number", text)
	case isPoint && isComma && byPoint == byComma:
		return byPoint, nil
	case n.decimal == 0 && isPoint && isComma: // ambiguous: three digits follow the point or comma
		if strings.Contains(text, ",") {
			n.ambiguousComma = first(n.ambiguousComma, here)
		} else {
			n.ambiguousPoint = first(n.ambiguousPoint, here)
		}
		return byPoint, nil
	case n.decimal == 0:
		n.inferredFrom = here
		if n.decimal = '.'; isComma {
			n.decimal = ','
			if n.ambiguousPoint.line+n.ambiguousComma.line > 0 {
				return "", errRescan
			}
		}
	}
	if n.decimal == ',' && isComma {
		return byComma, nil
	}
	if n.decimal == '.' && isPoint {
		return byPoint, nil
	}
	if n.inferredFrom.line == 0 {
		return "", fmt.Errorf("%q is not a valid number with the separator set by ?decimal=", text)
	}
	return "", fmt.Errorf("inconsistent decimal separators: %q here, but %q on line %d",
		text, n.inferredFrom.text, n.inferredFrom.line)
}

// checkUnambiguous returns an error if the meaning of a comma is still unknown after the whole file was read.
func (n *numberParser) checkUnambiguous() error {
	if n.decimal == 0 && n.ambiguousComma.line > 0 {
		return fmt.Errorf("line %d: the comma in %q may be a decimal comma or a thousands separator: set ?decimal=comma or ?decimal=point",
			n.ambiguousComma.line, n.ambiguousComma.text)
	}
	return nil
}

func first(a, b occurrence) occurrence {
	if a.line > 0 {
		return a
	}
	return b
}

// normalizeNumber converts text with the given decimal separator to a JSON number, and reports whether it is valid.
func normalizeNumber(text string, decimal rune) (json.Number, bool) {
	if decimal == '.' && isSimple(text) {
		return json.Number(text), true
	}
	if decimal == ',' {
		if !plainComma.MatchString(text) && !groupedComma.MatchString(text) {
			return "", false
		}
		text = strings.Map(func(r rune) rune {
			switch r {
			case ',':
				return '.'
			case '.':
				return ','
			}
			return r
		}, text)
	} else if !plain.MatchString(text) && !grouped.MatchString(text) {
		return "", false
	}
	text = strings.TrimPrefix(strings.Map(func(r rune) rune {
		if r != '.' && r != '+' && r != '-' && (r < '0' || r > '9') && r != 'e' && r != 'E' {
			return -1 // drop thousands separators
		}
		return r
	}, text), "+")
	sign := ""
	if strings.HasPrefix(text, "-") {
		sign, text = "-", text[1:]
	}
	end := strings.IndexAny(text, ".eE")
	if end < 0 {
		end = len(text)
	}
	whole, rest := strings.TrimLeft(text[:end], "0"), text[end:]
	if whole == "" {
		whole = "0"
	}
	if rest == "." || strings.HasPrefix(rest, ".e") || strings.HasPrefix(rest, ".E") {
		rest = rest[1:]
	}
	return json.Number(sign + whole + rest), true
}

// isSimple reports whether text is an unsigned decimal without an exponent that is already valid JSON.
func isSimple(text string) bool {
	points := 0
	for i := range len(text) {
		switch c := text[i]; {
		case c == '.' && i > 0 && i < len(text)-1:
			points++
		case c < '0' || c > '9':
			return false
		}
	}
	return text != "" && points < 2 && (text[0] != '0' || len(text) == 1 || text[1] == '.')
}

// toInteger returns n in integer notation if its value is integral, as with 3.0 or 3e2.
func toInteger(n json.Number) (json.Number, bool) {
	if _, err := strconv.ParseInt(string(n), 10, 64); err == nil {
		return n, true
	}
	if _, err := strconv.ParseUint(string(n), 10, 64); err == nil {
		return n, true
	}
	if head, rest, _ := strings.Cut(string(n), "."); rest != "" && strings.Trim(rest, "0") == "" {
		return toInteger(json.Number(head))
	}
	f, err := n.Float64()
	if err != nil || !strings.ContainsAny(string(n), "eE") || f != float64(int64(f)) || f > 1<<53 || f < -1<<53 {
		return "", false
	}
	return json.Number(strconv.FormatInt(int64(f), 10)), true
}

// isCanonical reports whether parsing and formatting text as a number leaves it unchanged. Values such as 1.10 and 2E10
// are not canonical and may be identifiers.
func isCanonical(text string) bool {
	if text == "" || text[len(text)-1] > '9' { // also rejects NaN and Inf
		return false
	}
	f, err := strconv.ParseFloat(text, 64)
	return err == nil && (strconv.FormatFloat(f, 'f', -1, 64) == text || isInt(text))
}

func isInt(text string) bool {
	n, err := strconv.ParseInt(text, 10, 64)
	return err == nil && strconv.FormatInt(n, 10) == text
}
