package settings

import (
	"errors"
	"fmt"
	"strings"
)

// parsePairs reads "key=value,key=value". An item without an equals sign continues the previous value, so that a value
// can be a list, as in "cleanup.policy=compact,delete".
func parsePairs(text string) (map[string]string, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	pairs, last := map[string]string{}, ""
	for item := range strings.SplitSeq(text, ",") {
		key, value, isPair := strings.Cut(item, "=")
		key = strings.TrimSpace(key)
		_, repeated := pairs[key]
		switch {
		case key == "" || !isPair && last == "":
			return nil, errors.New("the value must be a list of pairs, such as key=value,other=value")
		case !isPair:
			pairs[last] += "," + key
		case repeated:
			return nil, fmt.Errorf("%s is given twice", key)
		default:
			pairs[key], last = strings.TrimSpace(value), key
		}
	}
	return pairs, nil
}

// Pairs returns the entries of a key=value setting, or nil if it is unset.
func (v Values) Pairs(name string) map[string]string {
	pairs, _ := parsePairs(v.Text(name))
	return pairs
}
