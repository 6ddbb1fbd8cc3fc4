package registry

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// Limits on records, in addition to those of the format libraries.
const (
	// A validation error holds the path to every level, so its size is quadratic in the depth. Avro has the same limit.
	maxJSONDepth = 1000
	// The validator expands numbers to exact fractions: the eight bytes of 1e999999 would take 400 KB.
	maxJSONExponent     = 1000
	maxJSONNumberLength = 10_000
	// maxMessageIndexes bounds the path to a nested message in the header of a Protobuf record.
	maxMessageIndexes = 100
)

// checkJSONLimits checks a parsed document before it is validated against its schema.
func checkJSONLimits(value any, depth int) error {
	if depth > maxJSONDepth {
		return fmt.Errorf("the JSON value is nested deeper than %d levels", maxJSONDepth)
	}
	switch v := value.(type) {
	case json.Number:
		return checkJSONNumber(string(v))
	case []any:
		for _, element := range v {
			if err := checkJSONLimits(element, depth+1); err != nil {
				return err
			}
		}
	case map[string]any:
		for _, member := range v {
			if err := checkJSONLimits(member, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkJSONNumber(text string) error {
	if len(text) > maxJSONNumberLength {
		return fmt.Errorf("the JSON number %.20s... is longer than %d characters", text, maxJSONNumberLength)
	}
	if at := strings.IndexAny(text, "eE"); at >= 0 {
		if e, err := strconv.Atoi(text[at+1:]); err != nil || e < -maxJSONExponent || e > maxJSONExponent {
			return fmt.Errorf("the JSON number %.40s has an exponent beyond ±%d", text, maxJSONExponent)
		}
	}
	return nil
}
