package registry

import (
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/weirstream/weir/internal/data/connecttype"
)

// newJSONConverter copies a document without its white space, and converts the values that have Kafka Connect types.
func newJSONConverter(w resolvedSchema) (converter, error) {
	root, err := planConnectTypes(w)
	if err != nil {
		return nil, err
	}
	return func(c *conversion) {
		s := precheckScanners.Get().(*precheckScanner)
		s.input.Reset(c.read(int64(len(c.in))))
		s.Reset(&s.input, precheckOptions...)
		jsonCopier{c, &s.Decoder}.value(root)
		if _, err := s.ReadToken(); err != io.EOF {
			c.failf("unexpected bytes after the JSON value")
		}
		s.input.Reset(nil)
		precheckScanners.Put(s)
	}, nil
}

// A connectPlan locates the Kafka Connect types in a JSON value. Confluent's converter puts their names in titles.
type connectPlan struct {
	time          timeWriter
	decimal       bytesWriter
	variableScale bool

	properties        map[string]*connectPlan
	additional, items *connectPlan
}

var noConnectTypes = &connectPlan{}

// planConnectTypes compiles a schema only if it may have Connect types, so other records are readable even if that would fail.
func planConnectTypes(w resolvedSchema) (*connectPlan, error) {
	mentionsConnect := func(r reference) bool {
		return strings.Contains(r.schema, connecttype.Connect) || strings.Contains(r.schema, connecttype.Debezium)
	}
	if !mentionsConnect(reference{schema: w.Schema.Schema}) && !slices.ContainsFunc(w.refs, mentionsConnect) {
		return noConnectTypes, nil
	}
	schema, err := compileJSON(w)
	if err != nil {
		return nil, err
	}
	p := connectPlanner{loader: referenceLoader{refs: w.refs}, documents: map[string]any{}, plans: map[*jsonschema.Schema]*connectPlan{}}
	if p.documents[jsonBase], err = p.loader.parse(w.Schema.Schema); err != nil {
		return nil, err
	}
	return p.plan(schema), nil
}

type connectPlanner struct {
	loader    referenceLoader
	documents map[string]any // by URL
	plans     map[*jsonschema.Schema]*connectPlan
}

func (p connectPlanner) plan(schema *jsonschema.Schema) *connectPlan {
	s, _ := unwrapSchema(schema)
	if s == nil || p.plans[s] != nil {
		return p.plans[s]
	}
	plan := &connectPlan{properties: map[string]*connectPlan{}}
	p.plans[s] = plan
	switch {
	case s.Title == connecttype.Decimal:
		plan.decimal = connectDecimalWriter(p.attributes(s))
	case s.Title == variableScaleDecimal:
		plan.variableScale = true
	default:
		plan.time = connectTimeWriter(s.Title)
	}
	for name, property := range s.Properties {
		plan.properties[name] = p.plan(property)
	}
	if additional, ok := s.AdditionalProperties.(*jsonschema.Schema); ok && len(s.PatternProperties) == 0 {
		plan.additional = p.plan(additional)
	}
	plan.items = p.plan(itemsOf(s))
	return plan
}

// attributes returns the source of a subschema, because the compiler drops unknown keywords.
func (p connectPlanner) attributes(s *jsonschema.Schema) map[string]any {
	address, fragment, _ := strings.Cut(s.Location, "#")
	if p.documents[address] == nil {
		p.documents[address], _ = p.loader.Load(address) // the compiler has loaded it before
	}
	node := p.documents[address]
	pointer, _ := url.PathUnescape(fragment) // the compiler has escaped it
	for token := range jsontext.Pointer(pointer).Tokens() {
		switch parent := node.(type) {
		case map[string]any:
			node = parent[token]
		case []any:
			i, _ := strconv.Atoi(token)
			node = parent[i]
		}
	}
	object, _ := node.(map[string]any)
	return object
}

// A jsonCopier copies values from a decoder to a conversion.
type jsonCopier struct {
	*conversion
	from *jsontext.Decoder
}

func (c jsonCopier) value(plan *connectPlan) {
	if plan == nil {
		plan = noConnectTypes
	}
	switch kind := c.from.PeekKind(); {
	case kind == '{' && plan.variableScale:
		c.variableScaleDecimal()
	case kind == '{':
		c.object(plan)
	case kind == '[':
		c.array(plan.items)
	case kind == '0' && plan.time != nil:
		n, err := strconv.ParseInt(string(c.next()), 10, 64)
		c.check("time", err)
		plan.time(c.conversion, n)
	case kind == '"' && plan.decimal != nil: // with decimal.format=NUMERIC, it is a number already
		if quoted := c.next(); c.ok() {
			unscaled, err := base64.StdEncoding.AppendDecode(nil, unquote(quoted))
			c.check("decimal", err)
			plan.decimal(c.conversion, unscaled)
		}
	default:
		c.out = append(c.out, c.next()...)
	}
}

func (c jsonCopier) object(plan *connectPlan) {
	c.skipBracket()
	if !c.open('{') {
		return
	}
	for c.from.PeekKind() != '}' {
		start := len(c.out)
		c.out = append(c.out, c.next()...)
		if !c.ok() {
			break
		}
		name := unquote(c.out[start:])
		member, declared := plan.properties[string(name)]
		if !declared {
			member = plan.additional
		}
		c.writeByte(':')
		c.value(member)
		if !c.ok() {
			label := shorten(string(name))
			if !declared { // it is data, which logs recognize by its quotes
				label = strconv.Quote(label)
			}
			c.failedIn(label)
			return
		}
		c.writeByte(',')
	}
	c.skipBracket()
	c.close('}')
}

func (c jsonCopier) array(items *connectPlan) {
	c.skipBracket()
	if !c.open('[') {
		return
	}
	for c.ok() && c.from.PeekKind() != ']' {
		c.value(items)
		c.writeByte(',')
	}
	c.skipBracket()
	c.close(']')
}

func (c jsonCopier) variableScaleDecimal() {
	var d struct {
		Scale *int64
		Value []byte
	}
	c.check("decimal", json.Unmarshal(c.next(), &d))
	if d.Scale == nil || d.Value == nil {
		c.failf("a VariableScaleDecimal must have a scale and a value")
		return
	}
	c.writeDecimal(d.Value, *d.Scale)
}

// next returns the text of the next name or value, which is valid until the decoder is used again.
func (c jsonCopier) next() []byte {
	text, err := c.from.ReadValue()
	c.check("JSON", err)
	return text
}

func (c jsonCopier) skipBracket() {
	if c.ok() {
		_, err := c.from.ReadToken()
		c.check("JSON", err)
	}
}

func (c jsonCopier) check(what string, err error) {
	if err != nil {
		c.failf("invalid %s: %s", what, shorten(err.Error()))
	}
}
