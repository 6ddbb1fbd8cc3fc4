package value

import (
	"math"
	"strconv"
	"strings"
)

// cursor consumes the text form of a value.
type cursor struct{ rest string }

const whitespace = " \t\n\r\v\f"

func isDigit(b byte) bool { return b-'0' < 10 }

func (c *cursor) take(n int) (taken string) {
	taken, c.rest = c.rest[:n], c.rest[n:]
	return taken
}

func (c *cursor) accept(b byte) bool {
	if c.rest == "" || c.rest[0] != b {
		return false
	}
	c.rest = c.rest[1:]
	return true
}

func (c *cursor) atDigit() bool { return c.rest != "" && isDigit(c.rest[0]) }

func (c *cursor) spaces() {
	for c.accept(' ') {
	}
}

func (c *cursor) sign() int64 {
	if c.accept('-') {
		return -1
	}
	c.accept('+')
	return 1
}

func (c *cursor) digits() string {
	n := 0
	for n < len(c.rest) && isDigit(c.rest[n]) {
		n++
	}
	return c.take(n)
}

func (c *cursor) letters() string {
	n := 0
	for n < len(c.rest) && (c.rest[n]|0x20)-'a' < 26 {
		n++
	}
	return c.take(n)
}

// word consumes w in any case.
func (c *cursor) word(w string) bool {
	if len(c.rest) < len(w) || !strings.EqualFold(c.rest[:len(w)], w) {
		return false
	}
	c.take(len(w))
	return true
}

// number returns -1 unless the count of digits is within the bounds.
func (c *cursor) number(fewest, most int) int64 {
	digits := c.digits()
	if len(digits) < fewest || len(digits) > most {
		return -1
	}
	return decimal(digits)
}

// field reads a separator and one or two digits, or returns -1.
func (c *cursor) field(separator byte) int64 {
	if !c.accept(separator) {
		return -1
	}
	return c.number(1, 2)
}

// fraction reads an optional decimal point and its digits.
func (c *cursor) fraction() float64 {
	if !c.accept('.') {
		return 0
	}
	digits := c.digits()
	if len(digits) <= 15 {
		return float64(decimal(digits)) / float64(powersOfTen[len(digits)])
	}
	f, _ := strconv.ParseFloat("0."+digits, 64)
	return f
}

// minutesAndSeconds reads :MM[:SS[.F]] as microseconds.
func (c *cursor) minutesAndSeconds() (micros int64, ok bool) {
	minute, second := c.field(':'), int64(0)
	if c.accept(':') {
		second = c.number(1, 2)
		micros = int64(math.RoundToEven(c.fraction() * 1e6))
	}
	return minute*Minute + second*Second + micros, minute >= 0 && minute < 60 && second >= 0 && second <= 60
}

// decimal converts at most 18 digits.
func decimal(digits string) (n int64) {
	for i := range len(digits) {
		n = n*10 + int64(digits[i]-'0')
	}
	return n
}
