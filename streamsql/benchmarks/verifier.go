package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/test/kit/nexmark"
)

// A verifier compares an output topic with the expected rows: every record, or for upserts the last value of each key.
type verifier struct {
	want    map[pair]int
	upserts bool
	convert func(key, value []byte) (pair, error)
	end     int64 // results whose keys start with a negative number, or one of at least this, come from the closing events
}

// A message is the key and the value of an output record.
type message struct{ key, value []byte }

func dslVerifier(q nexmark.Query, events nexmark.Events) *verifier {
	_, toBinary := q.JSONTopology("verifier", "in", "out")
	want, upserts := expectedOfDSL(q.Name, events)
	return &verifier{want, upserts, func(key, value []byte) (pair, error) {
		value, err := toBinary(value)
		return pair{string(key), string(value)}, err
	}, events.End()}
}

func sqlVerifier(q query, events nexmark.Events) *verifier {
	keyLayout, valueLayout, _ := strings.Cut(q.layout, "|")
	keys, values, row := strings.Fields(keyLayout), strings.Fields(valueLayout), &jsonRow{}
	return &verifier{expectedOfSQL(q, events), q.upsertKey != "", func(_, value []byte) (pair, error) {
		err := row.read(value)
		return pair{row.arrange(keys, nil), row.arrange(values, keys)}, err
	}, events.End()}
}

// check takes the whole output, with each partition's records in order.
func (v *verifier) check(output []message) error {
	if len(v.want) == 0 {
		return errors.New("no results are expected, so nothing can be verified; use more events")
	}
	missing, seen := maps.Clone(v.want), map[string]bool{}
	for _, m := range slices.Backward(output) {
		if v.upserts {
			replaced := seen[string(m.key)]
			if seen[string(m.key)] = true; replaced || m.value == nil {
				continue
			}
		}
		p, err := v.convert(m.key, m.value)
		if err != nil || len(p[0]) < 8 {
			return fmt.Errorf("malformed result %q %s: %v", m.key, m.value, err)
		}
		if binary.BigEndian.Uint64([]byte(p[0])) >= uint64(v.end) {
			continue
		}
		if missing[p]--; missing[p] < 0 {
			return fmt.Errorf("unexpected or repeated result %q %s", m.key, m.value)
		}
	}
	if maps.DeleteFunc(missing, func(_ pair, n int) bool { return n == 0 }); len(missing) > 0 {
		return fmt.Errorf("%d of %d results are missing", len(missing), len(v.want))
	}
	return nil
}

// jsonRow holds the fields of the last flat JSON object that it has read, in binary. Timestamps become milliseconds.
type jsonRow struct {
	decoder jsontext.Decoder
	names   []string
	fields  [][]byte
	buffer  []byte
}

func (r *jsonRow) read(object []byte) error {
	r.decoder.Reset(bytes.NewBuffer(object))
	r.names, r.fields, r.buffer = r.names[:0], r.fields[:0], r.buffer[:0]
	if _, err := r.decoder.ReadToken(); err != nil {
		return err
	}
	for r.decoder.PeekKind() != '}' {
		token, err := r.decoder.ReadToken()
		if err != nil {
			return err
		}
		r.names = append(r.names, token.String())
		if token, err = r.decoder.ReadToken(); err != nil {
			return err
		}
		start := len(r.buffer)
		if r.buffer, err = appendField(r.buffer, token); err != nil {
			return err
		}
		r.fields = append(r.fields, r.buffer[start:])
	}
	return nil
}

func appendField(dst []byte, token jsontext.Token) ([]byte, error) {
	text := token.String()
	switch {
	case token.Kind() != '"':
		n, err := strconv.ParseInt(text, 10, 64)
		return appendInt(dst, n), err
	case len(text) >= len(time.DateTime) && text[4] == '-' && text[10] == 'T':
		t, err := time.Parse(time.RFC3339, strings.TrimSuffix(text, "Z")+"Z")
		return appendInt(dst, t.UnixMilli()), err
	}
	return appendText(dst, text), nil
}

// arrange applies one half of query.layout.
func (r *jsonRow) arrange(layout, keys []string) string {
	out := make([]byte, 0, 1024)
	for _, item := range layout {
		switch item {
		case "0":
			out = appendInt(out, 0)
		case "_":
			out = appendText(out, "")
		}
		for i, field := range r.fields {
			if name := r.names[i]; item == name || item == "*" || item == "+" && !slices.Contains(keys, name) {
				out = append(out, field...)
			} else if item[0] == '=' && item[1:] == name {
				out = append(out, field[2:]...)
			}
		}
	}
	return string(out)
}
