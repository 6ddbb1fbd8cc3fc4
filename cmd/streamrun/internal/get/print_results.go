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

// A row is one row of a query response. Keys and values can be any JSON value.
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
	return formatJSON(r.Value)
}

type storeInfo struct {
	Name       string   `json:"name"`
	Partitions int      `json:"partitions"`
	Routes     []string `json:"routes"`
	Refuses    string   `json:"refuses,omitempty"`
}

func (s storeInfo) has(route string) bool { return slices.Contains(s.Routes, route) }

// variables returns the names of a processor store's state variables.
func (s storeInfo) variables() (names []string) {
	for _, r := range s.Routes {
		if name, ok := strings.CutPrefix(r, "kept/"); ok {
			names = append(names, name)
		}
	}
	return names
}

func (o *options) print(ctx context.Context, out io.Writer, client *queryClient) error {
	var all struct{ Stores []storeInfo }
	if err := client.query(ctx, "/stores", nil, &all); err != nil {
		return err
	}
	if o.store == "" {
		return o.printStores(out, all.Stores)
	}
	at := slices.IndexFunc(all.Stores, func(s storeInfo) bool { return s.Name == o.store })
	if at < 0 {
		var names []string
		for _, s := range all.Stores {
			names = append(names, s.Name)
		}
		return fmt.Errorf("state store %q not found; available stores: %s", o.store, cli.List(names))
	}
	s := all.Stores[at]
	path := "/stores/" + url.PathEscape(s.Name)
	switch {
	case s.Refuses != "":
		return errors.New(s.Refuses)
	case len(s.variables()) > 0:
		return o.printVariable(ctx, out, client, s)
	case o.isSet("kept"):
		return fmt.Errorf("store %s does not belong to a custom processor, so --kept (which selects a processor's state "+
			"variable) does not apply", s.Name)
	case s.has("row") && !s.has("versions") && (o.isSet("start") || o.isSet("end")):
		return fmt.Errorf("store %s is not windowed, so --start and --end do not apply", s.Name)
	case !s.has("versions") && o.isSet("as-of"):
		return fmt.Errorf("store %s is not versioned, so --as-of does not apply", s.Name)
	case s.has("versions") && !o.hasKey && (o.isSet("start") || o.isSet("end")):
		return errors.New("listing versions requires a KEY argument; omit --start and --end to list the latest value of every key")
	case s.has("windows") && (o.isSet("from") || o.isSet("to")):
		return fmt.Errorf("store %s is windowed: use KEY, --start and --end instead of --from and --to", s.Name)
	case s.has("windows"):
		return o.printRows(ctx, out, client, path+"/windows", true)
	case o.isSet("start") || o.isSet("end"):
		return o.printRows(ctx, out, client, path+"/versions", true)
	case o.hasKey:
		return o.printValue(ctx, out, client, path+"/row")
	}
	return o.printRows(ctx, out, client, path+"/rows", false)
}

func (o *options) printStores(out io.Writer, all []storeInfo) error {
	if o.isJSON {
		for _, s := range all {
			if err := encode(out, s); err != nil {
				return err
			}
		}
		return nil
	}
	t := cli.NewTable(out, "store", "partitions", "queries")
	for _, s := range all {
		queries := "key, range"
		switch {
		case s.Refuses != "":
			queries = "none: " + s.Refuses
		case s.has("windows"):
			queries = "windows"
		case len(s.variables()) > 0:
			queries = "--kept " + strings.Join(s.variables(), ", --kept ")
		case s.has("versions"):
			queries = "key, versions, range"
		}
		t.Row(s.Name, s.Partitions, queries)
	}
	return t.Flush()
}

// parameters returns the URL parameters common to all query types.
func (o *options) parameters() url.Values {
	p := url.Values{}
	from, to := KeyParameter(o.from), KeyParameter(o.to)
	for name, text := range map[string]string{"from": from, "to": to, "start": o.start, "end": o.end, "stale": o.stale.String()} {
		if o.isSet(name) {
			p.Set(name, text)
		}
	}
	if o.isSet("as-of") {
		p.Set("at", o.asOf)
	}
	if o.hasKey {
		p.Set("key", KeyParameter(o.key))
	}
	return p
}

func (o *options) printValue(ctx context.Context, out io.Writer, client *queryClient, path string) error {
	var got struct {
		Found bool
		row
	}
	if err := client.query(ctx, path, o.parameters(), &got); err != nil {
		return err
	}
	switch {
	case !got.Found && o.isSet("as-of"):
		return fmt.Errorf("key %q of store %s had no value at %s", o.key, o.store, o.asOf)
	case !got.Found:
		return notFound{fmt.Errorf("store %s has no key %q", o.store, o.key)}
	case got.Error != "":
		return fmt.Errorf("key %q of store %s: %s", o.key, o.store, got.Error)
	case o.isJSON:
		return encode(out, got.row)
	}
	_, err := fmt.Fprintln(out, formatJSON(got.Value))
	return err
}

func (o *options) printVariable(ctx context.Context, out io.Writer, client *queryClient, s storeInfo) error {
	switch {
	case !slices.Contains(s.variables(), o.kept):
		return fmt.Errorf("store %s belongs to a custom processor: select a state variable with --kept; available variables: %s",
			s.Name, cli.List(s.variables()))
	case o.isSet("start") || o.isSet("end") || o.isSet("as-of"):
		return fmt.Errorf("store %s belongs to a custom processor and keeps no history, so --start, --end and --as-of do not apply", s.Name)
	}
	return o.printRows(ctx, out, client, "/stores/"+url.PathEscape(s.Name)+"/kept/"+url.PathEscape(o.kept), false)
}

// perPage is the maximum number of rows in one query response.
const perPage = 1000

func (o *options) printRows(ctx context.Context, out io.Writer, client *queryClient, path string, windows bool) error {
	columns := []string{"key", "value"}
	if windows {
		columns = []string{"key", "start", "end", "value"}
	}
	t, p, more, none := cli.NewTable(out, columns...), o.parameters(), true, true
	for left := o.limit; more && left > 0; {
		p.Set("limit", strconv.Itoa(min(left, perPage)))
		var page struct {
			Rows []row
			Next string
		}
		if err := client.query(ctx, path, p, &page); err != nil {
			return err
		}
		for _, r := range page.Rows {
			none = false
			switch {
			case o.isJSON:
				if err := encode(out, r); err != nil {
					return err
				}
			case len(r.Key) == 0: // a single-value state variable
				_, err := fmt.Fprintln(out, r.printedValue())
				return err
			case windows:
				t.Row(PrintedKey(r.Key), r.Start, r.End, r.printedValue())
			default:
				t.Row(PrintedKey(r.Key), r.printedValue())
			}
		}
		left -= len(page.Rows)
		more = page.Next != ""
		p.Set("page", page.Next)
	}
	switch {
	case none && o.isSet("kept") && o.hasKey:
		return notFound{fmt.Errorf("store %s has no value in state variable %s for key %q", o.store, o.kept, o.key)}
	case o.isJSON:
		return nil
	}
	if err := t.Flush(); err != nil || !more {
		return err
	}
	_, err := fmt.Fprintf(out, "\nShowing the first %d rows; raise --limit to see more.\n", o.limit)
	return err
}

// encode writes a line of JSON.
func encode(out io.Writer, v any) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// formatJSON returns a JSON string without its quotes, and any other value as JSON.
func formatJSON(value json.RawMessage) string {
	var text string
	if !bytes.HasPrefix(value, []byte{'"'}) || json.Unmarshal(value, &text) != nil {
		return string(value)
	}
	return strings.ReplaceAll(cli.Printable([]byte(text)), "\n", `\n`)
}
