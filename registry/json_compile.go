package registry

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
	"github.com/santhosh-tekuri/jsonschema/v6"
)

// jsonBase is the base URL for resolving references in a schema without an $id.
const jsonBase = "registry:///schema"

// compileJSON compiles a schema with its references. Registries accept schemas that omit or misstate their draft, so older
// drafts are tried if the declared or latest one fails.
func compileJSON(w resolvedSchema) (*jsonschema.Schema, error) {
	schema, err := compileDraft(w, nil)
	if err == nil {
		return schema, nil
	}
	for _, draft := range []*jsonschema.Draft{jsonschema.Draft7, jsonschema.Draft4} {
		if schema, err := compileDraft(w, draft); err == nil {
			return schema, nil
		}
	}
	return nil, err
}

// compileDraft compiles a schema. If draft is not nil, it overrides $schema.
func compileDraft(w resolvedSchema, draft *jsonschema.Draft) (*jsonschema.Schema, error) {
	loader := referenceLoader{refs: w.refs, ignoreDraft: draft != nil}
	document, err := loader.parse(w.Schema.Schema)
	if err != nil {
		return nil, err
	}
	c := jsonschema.NewCompiler()
	c.UseLoader(loader)
	c.UseRegexpEngine(compilePattern)
	if draft != nil {
		c.DefaultDraft(draft)
	}
	if err := c.AddResource(jsonBase, document); err != nil {
		return nil, err
	}
	return c.Compile(jsonBase)
}

// referenceLoader resolves $ref URLs from a schema's registered references only, never from files or the network.
type referenceLoader struct {
	refs        []reference
	ignoreDraft bool
}

// Load implements jsonschema.URLLoader. A reference's name may be relative, so the longest that ends the URL is chosen.
func (l referenceLoader) Load(url string) (any, error) {
	longest, text := -1, ""
	for _, ref := range l.refs {
		name := strings.TrimSuffix(ref.name, "#")
		for strings.HasPrefix(name, "./") || strings.HasPrefix(name, "../") || strings.HasPrefix(name, "/") {
			_, name, _ = strings.Cut(name, "/")
		}
		if (url == name || strings.HasSuffix(url, "/"+name)) && len(name) > longest {
			longest, text = len(name), ref.schema
		}
	}
	if longest < 0 {
		return nil, fmt.Errorf("%s is not among the schema's registered references", url)
	}
	return l.parse(text)
}

func (l referenceLoader) parse(text string) (any, error) {
	document, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if object, ok := document.(map[string]any); ok && l.ignoreDraft {
		delete(object, "$schema")
	}
	return document, err
}

// patternTimeout limits one match of a backtracking pattern, whose time can be exponential in the length of the text.
const patternTimeout = time.Second

// compilePattern prefers Go's linear-time engine, which lacks lookaround and backreferences.
func compilePattern(pattern string) (jsonschema.Regexp, error) {
	if linear, err := regexp.Compile(pattern); err == nil {
		return linear, nil
	}
	re, err := regexp2.Compile(pattern, regexp2.RE2)
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = patternTimeout
	return backtrackingPattern{re}, nil
}

type backtrackingPattern struct{ *regexp2.Regexp }

// MatchString implements jsonschema.Regexp. A text that times out twice does not match; once may be due to a paused process.
func (p backtrackingPattern) MatchString(text string) bool {
	matches, err := p.Regexp.MatchString(text)
	if err != nil {
		matches, _ = p.Regexp.MatchString(text)
	}
	return matches
}
