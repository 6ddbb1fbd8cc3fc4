package value

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"
)

var (
	errSyntax   = errors.New("invalid input syntax")
	errEncoding = errors.New("text must be valid UTF-8 without the character U+0000")
)

// Parse converts text to a value, as a cast does. It accepts the forms that String and the Encoder write.
func Parse(t Type, text string) (Value, error) {
	v, err := parse(t, text)
	if err == errSyntax {
		var hint string
		switch t.Kind {
		case Date, Timestamp, TimestampTZ:
			hint = "; write it as 2024-02-03 or 2024-02-03 04:05:06.7+01:00"
		case Interval:
			hint = "; write it as 1 day 2 hours, 02:30:00 or P1DT2H"
		}
		return Value{}, fmt.Errorf("%w for type %s: %.64q%s", err, t.Kind, text, hint)
	}
	return v, err
}

func parse(t Type, text string) (Value, error) {
	switch {
	case len(text) > MaxText:
		return Value{}, ErrTextTooLong
	case t.Kind == JSONB:
		return parseJSONB(text, false)
	case t.Kind == Text || t.Kind == Unknown:
		if !utf8.ValidString(text) || strings.IndexByte(text, 0) >= 0 {
			return Value{}, errEncoding
		}
		return NewText(text), nil
	case text != "" && (text[0] <= ' ' || text[len(text)-1] <= ' '):
		text = strings.Trim(text, whitespace)
	}
	switch t.Kind {
	case Bool:
		return parseBool(Lower(text))
	case Int, BigInt:
		n, err := strconv.ParseInt(text, 10, 64)
		if errors.Is(err, strconv.ErrRange) {
			return Value{}, OutOfRange(t.Kind)
		} else if err != nil {
			return Value{}, errSyntax
		}
		return CheckedInt(t.Kind, n)
	case Double:
		return parseDouble(text)
	case Numeric:
		v, err := parseNumeric(text)
		if err != nil {
			return Value{}, err
		}
		return FitNumeric(v, t)
	case Interval:
		return parseInterval(text)
	}
	return parseTimestamp(t.Kind, text)
}

func parseBool(text string) (Value, error) {
	switch text {
	case "t", "tr", "tru", "true", "y", "ye", "yes", "on", "1":
		return NewBool(true), nil
	case "f", "fa", "fal", "fals", "false", "n", "no", "of", "off", "0":
		return NewBool(false), nil
	}
	return Value{}, errSyntax
}

func parseDouble(text string) (Value, error) {
	f, err := strconv.ParseFloat(text, 64)
	if errors.Is(err, strconv.ErrSyntax) || strings.ContainsAny(text, "_xX") {
		return Value{}, errSyntax
	}
	underflow := f == 0 && (&cursor{strings.TrimLeft(text, "+-0.")}).atDigit()
	if err != nil || underflow {
		return Value{}, OutOfRange(Double)
	}
	return NewDouble(f), nil
}

// String returns the result of a cast to text, or NULL.
func (v Value) String() string {
	var buf [48]byte
	switch v.kind {
	case Unknown:
		return "NULL"
	case Bool:
		return strconv.FormatBool(v.Bool())
	case Int, BigInt:
		return strconv.FormatInt(v.n, 10)
	case Double:
		return string(appendDouble(buf[:0], v.Float()))
	case Numeric:
		return string(appendNumeric(buf[:0], v))
	case Date, Timestamp, TimestampTZ:
		return string(appendTimestamp(buf[:0], v, ' ', "+00"))
	case Interval:
		return string(appendInterval(buf[:0], v))
	}
	return v.s
}

func appendDouble(dst []byte, f float64) []byte {
	switch size := math.Abs(f); {
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case f == 0 || size >= 1e-4 && size < 1e15:
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	case size >= 1<<53 && size < 1e41:
		return append(dst, formatLargeDouble(f)...)
	}
	return strconv.AppendFloat(dst, f, 'e', -1, 64)
}

// formatLargeDouble avoids a decimal that lies halfway between two floats, such as 1e+23. Go prints those, but PostgreSQL does not.
func formatLargeDouble(f float64) string {
	text := strconv.FormatFloat(f, 'e', -1, 64)
	for precision := max(strings.IndexByte(text, 'e')-3, 0); precision <= 16; precision++ {
		exact, _, _ := big.ParseFloat(text, 10, 256, big.ToNearestEven)
		if nearest, _ := exact.Float64(); nearest == f && exact.MinPrec() != 54 {
			break
		}
		text = strconv.FormatFloat(f, 'e', precision, 64)
	}
	return text
}

// Lower converts ASCII letters to lower case. The C collation has no other letters.
func Lower(s string) string { return switchCase(s, 'A') }

// Upper converts ASCII letters to upper case.
func Upper(s string) string { return switchCase(s, 'a') }

func switchCase(s string, first byte) string {
	for i := range len(s) {
		if s[i]-first >= 26 {
			continue
		}
		out := []byte(s)
		for j, b := range out {
			if b-first < 26 {
				out[j] ^= 0x20
			}
		}
		return string(out)
	}
	return s
}

// AppendPadded appends a number that is not negative, with leading zeros up to the width.
func AppendPadded(dst []byte, n int64, width int) []byte {
	if width == 2 && n < 100 {
		return append(dst, byte('0'+n/10), byte('0'+n%10))
	}
	for ; width > 1 && n < powersOfTen[width-1]; width-- {
		dst = append(dst, '0')
	}
	return strconv.AppendInt(dst, n, 10)
}
