package settings

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"go.yaml.in/yaml/v3"
)

// JobSection is the configuration file key that holds the flags defined by the job itself.
const JobSection = "job"

// File loads settings from a YAML or JSON file, keeping values already in v. It returns the job's own flags, found
// under "job:". The error lists every invalid entry with its line number.
func (v Values) File(path string) (own Values, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the configuration: %w", err)
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if len(doc.Content) == 0 {
		return nil, nil // empty
	}
	own = Values{}
	set := func(name, text, origin string) error {
		if v[name].Origin != "" {
			return Values{}.Set(name, text, origin) // overridden by another source: only validate
		}
		return v.Set(name, text, origin)
	}
	errs := each(path, doc.Content[0], func(name, origin string, value *yaml.Node) error {
		if name == JobSection {
			return errors.Join(each(path, value, func(name, origin string, value *yaml.Node) error {
				text, err := scalar(value)
				own[name] = Value{text, origin}
				return located(origin, name, err)
			})...)
		}
		text, err := scalar(value)
		if s, _ := Find(name); s.Kind == Pairs && value.Kind == yaml.MappingNode {
			text, err = pairs(value)
		}
		if err != nil {
			return located(origin, name, err)
		}
		return set(name, text, origin)
	})
	return own, errors.Join(errs...)
}

func located(origin, name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %s: %w", origin, name, err)
}

// each calls f with the entries of a mapping.
func each(path string, n *yaml.Node, f func(name, origin string, value *yaml.Node) error) (errs []error) {
	if n.Kind != yaml.MappingNode {
		return []error{fmt.Errorf("%s:%d: expected settings, as in \"brokers: localhost:9092\"", path, n.Line)}
	}
	seen := map[string]int{}
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		origin := fmt.Sprintf("%s:%d", path, key.Line)
		if line, ok := seen[key.Value]; ok {
			errs = append(errs, fmt.Errorf("%s: %s is already set on line %d", origin, key.Value, line))
			continue
		}
		seen[key.Value] = key.Line
		errs = append(errs, f(key.Value, origin, n.Content[i+1]))
	}
	return errs
}

// scalar returns a YAML value as text. List items are joined with commas.
func scalar(n *yaml.Node) (string, error) {
	switch n.Kind {
	case yaml.ScalarNode:
		return n.Value, nil
	case yaml.SequenceNode:
		items := make([]string, 0, len(n.Content))
		for _, item := range n.Content {
			if item.Kind != yaml.ScalarNode {
				return "", errors.New("list items must be scalar values")
			}
			items = append(items, item.Value)
		}
		return strings.Join(items, ","), nil
	}
	return "", errors.New("must be a scalar value or a list")
}

// pairs returns a YAML mapping as "key=value,key=value".
func pairs(n *yaml.Node) (string, error) {
	var items []string
	for i := 0; i < len(n.Content); i += 2 {
		value, err := scalar(n.Content[i+1])
		if err != nil {
			return "", fmt.Errorf("%s: %w", n.Content[i].Value, err)
		}
		items = append(items, n.Content[i].Value+"="+value)
	}
	return strings.Join(items, ","), nil
}
