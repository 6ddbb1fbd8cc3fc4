package measure

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// List splits the value of a flag at commas and spaces.
func List(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// Among returns an error unless at least one name is chosen, and all are known. what is the kind of name, such as "system".
func Among(what string, known []string, chosen ...string) error {
	if len(chosen) == 0 {
		chosen = []string{""}
	}
	for _, name := range chosen {
		if !slices.Contains(known, name) {
			return fmt.Errorf("unknown %s %q; choose from %s", what, name, strings.Join(known, ", "))
		}
	}
	return nil
}

// RateTitle writes the digits of a rate as 5,000/s.
func RateTitle(digits string) string {
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits + "/s"
}

// Formatted writes a figure for a table, with one decimal below 100. It returns "" for NaN.
func Formatted(v float64) string {
	switch {
	case math.IsNaN(v):
		return ""
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%.1f", v)
}
