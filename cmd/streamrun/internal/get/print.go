package get

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
)

// A row is one as instances show it. Keys and values are JSON of any kind.
type row struct {
	Key        json.RawMessage `json:"key,omitempty"`
	KeyDisplay json.RawMessage `json:"key_display,omitempty"`
	Start      string          `json:"start,omitempty"`
	End        string          `json:"end,omitempty"`
	Value      json.RawMessage `json:"value"`
	Error      string          `json:"error,omitempty"`
	Time       string          `json:"time,omitempty"`
}

func (r row) printedValue() string {
	if r.Error != "" {
		return "error: " + cli.Printable([]byte(r.Error))
	}
	return shown(r.Value)
}

type store struct {
	Name       string   `json:"name"`
	Partitions int      `json:"partitions"`
	Routes     []string `json:"routes"`
	Refuses    string   `json:"refuses,omitempty"`
}

func (s store) has(route string) bool { return slices.Contains(s.Routes, route) }

// kept names what a processor keeps.
func (s store) kept() (names []string) {
	for _, r := range s.Routes {
		if name, ok := strings.CutPrefix(r, "kept/"); ok {
			names = append(names, name)
		}
	}
	return names
}

func (w *wish) print(ctx context.Context, out io.Writer, i *instances) error {
	var all struct{ Stores []store }
	if err := i.ask(ctx, "/stores", nil, &all); err != nil {
		return err
	}
	if w.store == "" {
		return w.printStores(out, all.Stores)
	}
	at := slices.IndexFunc(all.Stores, func(s store) bool { return s.Name == w.store })
	if at < 0 {
		var names []string
		for _, s := range all.Stores {
			names = append(names, s.Name)
		}
		return fmt.Errorf("the app has no store %q: there are %s", w.store, cli.List(names))
	}
	s := all.Stores[at]
	path := "/stores/" + url.PathEscape(s.Name)
	switch {
	case s.Refuses != "":
		return errors.New(s.Refuses)
	case len(s.kept()) > 0:
		return w.printKept(ctx, out, i, s)
	case w.given("kept"):
		return fmt.Errorf("store %s is no processor's: --kept does not go with it", s.Name)
	case s.has("row") && !s.has("versions") && (w.given("start") || w.given("end")):
		return fmt.Errorf("store %s has no windows: --start and --end do not go with it", s.Name)
	case !s.has("versions") && w.given("as-of"):
		return fmt.Errorf("store %s keeps no versions of its rows: --as-of does not go with it", s.Name)
	case s.has("versions") && !w.hasKey && (w.given("start") || w.given("end")):
		return errors.New("the versions of which key? Name it after the store; without --start and --end, get lists the latest of all keys")
	case s.has("windows") && (w.given("from") || w.given("to")):
		return fmt.Errorf("store %s has windows: select them with a key, --start and --end", s.Name)
	case s.has("windows"):
		return w.printRows(ctx, out, i, path+"/windows", true)
	case w.given("start") || w.given("end"):
		return w.printRows(ctx, out, i, path+"/versions", true)
	case w.hasKey:
		return w.printValue(ctx, out, i, path+"/row")
	}
	return w.printRows(ctx, out, i, path+"/rows", false)
}

func (w *wish) printStores(out io.Writer, all []store) error {
	if w.isJSON {
		for _, s := range all {
			if err := encode(out, s); err != nil {
				return err
			}
		}
		return nil
	}
	t := cli.NewTable(out, "store", "partitions", "asked for")
	for _, s := range all {
		asked := "a key, or rows"
		switch {
		case s.Refuses != "":
			asked = "nothing: " + s.Refuses
		case s.has("windows"):
			asked = "windows"
		case len(s.kept()) > 0:
			asked = "--kept " + strings.Join(s.kept(), ", --kept ")
		case s.has("versions"):
			asked = "a key, as it is or was, or rows"
		}
		t.Row(s.Name, s.Partitions, asked)
	}
	return t.Flush()
}

// parameters are what questions of all kinds say.
func (w *wish) parameters() url.Values {
	p := url.Values{}
	from, to := keyParameter(w.from), keyParameter(w.to)
	for name, text := range map[string]string{"from": from, "to": to, "start": w.start, "end": w.end, "stale": w.stale.String()} {
		if w.given(name) {
			p.Set(name, text)
		}
	}
	if w.given("as-of") {
		p.Set("at", w.asOf)
	}
	if w.hasKey {
		p.Set("key", keyParameter(w.key))
	}
	return p
}

func (w *wish) printValue(ctx context.Context, out io.Writer, i *instances, path string) error {
	var got struct {
		Found bool
		row
	}
	if err := i.ask(ctx, path, w.parameters(), &got); err != nil {
		return err
	}
	switch {
	case !got.Found && w.given("as-of"):
		return fmt.Errorf("key %q of store %s had no value at %s", w.key, w.store, w.asOf)
	case !got.Found:
		return fmt.Errorf("store %s has no key %q", w.store, w.key)
	case got.Error != "":
		return fmt.Errorf("key %q of store %s: %s", w.key, w.store, got.Error)
	case w.isJSON:
		return encode(out, got.row)
	}
	_, err := fmt.Fprintln(out, shown(got.Value))
	return err
}

func (w *wish) printKept(ctx context.Context, out io.Writer, i *instances, s store) error {
	switch {
	case !slices.Contains(s.kept(), w.kept):
		return fmt.Errorf("store %s is the state of a processor: say what of it with --kept; there are %s", s.Name, cli.List(s.kept()))
	case w.given("start") || w.given("end") || w.given("as-of"):
		return fmt.Errorf("store %s is the state of a processor: --start, --end and --as-of do not go with it", s.Name)
	}
	return w.printRows(ctx, out, i, "/stores/"+url.PathEscape(s.Name)+"/kept/"+url.PathEscape(w.kept), false)
}

// perPage is the most rows that an instance gives at a time.
const perPage = 1000

func (w *wish) printRows(ctx context.Context, out io.Writer, i *instances, path string, windows bool) error {
	columns := []string{"key", "value"}
	if windows {
		columns = []string{"key", "start", "end", "value"}
	}
	t, p, more, none := cli.NewTable(out, columns...), w.parameters(), true, true
	for left := w.limit; more && left > 0; {
		p.Set("limit", strconv.Itoa(min(left, perPage)))
		var page struct {
			Rows []row
			Next string
		}
		if err := i.ask(ctx, path, p, &page); err != nil {
			return err
		}
		for _, r := range page.Rows {
			none = false
			switch {
			case w.isJSON:
				if err := encode(out, r); err != nil {
					return err
				}
			case len(r.Key) == 0: // what a processor keeps as one value
				_, err := fmt.Fprintln(out, r.printedValue())
				return err
			case windows:
				t.Row(printedKey(r.Key), r.Start, r.End, r.printedValue())
			default:
				t.Row(printedKey(r.Key), r.printedValue())
			}
		}
		left -= len(page.Rows)
		more = page.Next != ""
		p.Set("page", page.Next)
	}
	switch {
	case none && w.given("kept") && w.hasKey:
		return fmt.Errorf("store %s keeps nothing as %s for key %q", w.store, w.kept, w.key)
	case w.isJSON:
		return nil
	}
	if err := t.Flush(); err != nil || !more {
		return err
	}
	_, err := fmt.Fprintf(out, "\nThere are more than %d: see --limit.\n", w.limit)
	return err
}

// encode writes a line of JSON.
func encode(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// shown is text as it is, and all else as JSON.
func shown(value json.RawMessage) string {
	var text string
	if !bytes.HasPrefix(value, []byte{'"'}) || json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return strings.ReplaceAll(cli.Printable([]byte(text)), "\n", `\n`)
}
