package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

var (
	directive   = pattern(`--[^\n]*`)
	unsigned    = pattern(` unsigned\b`)
	columnType  = pattern(`([\w"]+) [^,]+`)
	endColumn   = pattern(`\bend( timestamp)`)
	inputPath   = pattern(`\$input_dir/([\w.]+)`)
	timeField   = pattern(`event_time_field = '(\w+)'`)
	insertInto  = pattern(`^insert into (\w+)(.*)`)
	windowItem  = pattern(`\b(tumble|hop|session)\((interval[^)]*)\)(?: as window)?([^;]*?) from (\w+)([^;]*?group by[^)]*)`)
	windowField = pattern(`\bwindow\.(start|end)\b`)
	wholeWindow = pattern(`\bwindow\b`)
)

// runArroyo runs a query file on its inputs, and compares the final rows of its sink with the golden output.
func runArroyo(c *catalog, dir, path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	sql := unsigned.ReplaceAllString(directive.ReplaceAllString(string(text), ""), "")
	sql = endColumn.ReplaceAllString(mapTypes(strings.ReplaceAll(sql, "==", "=")), `"end"$1`)
	var targets []string
	var eventTime string
	bodies, queries := map[string]string{}, map[string][]string{}
	for statement := range strings.SplitSeq(sql, ";") {
		statement = strings.TrimSpace(statement)
		if m := createTable.FindStringSubmatch(statement); m != nil {
			bodies[m[1]] = statement[len(m[0]):closing(statement, len(m[0]))]
			if inputPath.MatchString(statement) {
				eventTime = c.createSource(dir, m[1], bodies[m[1]], statement)
			}
		} else if m := createView.FindStringSubmatch(statement); m != nil {
			c.createView(m[2], m[3], moveWindows(m[4], eventTime))
		} else if m := insertInto.FindStringSubmatch(statement); m != nil {
			targets, queries[m[1]] = append(targets, m[1]), append(queries[m[1]], moveWindows(m[2], eventTime))
		}
	}
	for _, name := range slices.Compact(targets) {
		columns := columnType.ReplaceAllString(bodies[name], "$1")
		if columns != "" {
			columns = "(" + columns + ")"
		}
		c.views = []*relation{c.createView(name, columns, strings.Join(queries[name], " UNION ALL "))}
	}
	for _, sink := range c.views {
		c.checkGolden(sink, bodies[sink.name], filepath.Join(dir, "golden_outputs", strings.TrimSuffix(filepath.Base(path), ".sql")+".json"))
	}
	return c.db.Exec("DISCARD TEMP")
}

// moveWindows rewrites windows in the select list, as Arroyo has them, to window functions in FROM.
func moveWindows(query, eventTime string) string {
	query = windowItem.ReplaceAllString(query, `window_start$3, window_end FROM $1($4, "`+eventTime+`", $2)$5, window_end`)
	return wholeWindow.ReplaceAllString(windowField.ReplaceAllString(query, "window_$1"), "window_start")
}

// createSource adds a table with the contents of its input file, and returns its event time column.
func (c *catalog) createSource(dir, name, body, statement string) (eventTime string) {
	if m := timeField.FindStringSubmatch(statement); m != nil {
		body += ", WATERMARK FOR " + m[1]
	}
	if m := watermarkClause.FindStringSubmatch(body); m != nil {
		if eventTime = m[1]; strings.TrimSpace(m[2]) == "" {
			body += " AS " + eventTime + " - INTERVAL '1 second'" // Arroyo's default
		}
	}
	t := c.createTable(name, body, true)
	t.broken = cmp.Or(t.broken, c.load(t, filepath.Join(dir, "inputs", inputPath.FindStringSubmatch(statement)[1])))
	return eventTime
}

func (c *catalog) load(t *relation, path string) error {
	events, err := readEvents(path)
	for i, e := range events {
		switch {
		case t.table.key == "":
			c.send(t, fmt.Sprint(i), e.After.String())
		case e.After == nil:
			c.send(t, string(e.Before[t.table.key]), "")
		default:
			c.send(t, string(e.After[t.table.key]), e.After.String())
		}
	}
	return err
}

// checkGolden assigns the view's rows to the sink's columns, if it declares any, and compares them with the file.
func (c *catalog) checkGolden(v *relation, columns, path string) {
	events, err := readEvents(path)
	if err != nil {
		v.judge(notRun, err)
	}
	if err != nil || !c.materialize(v, true) {
		return
	}
	var rows []string
	for _, e := range events {
		if e.Before != nil {
			if i := slices.Index(rows, e.Before.String()); i >= 0 {
				rows = slices.Delete(rows, i, i+1)
			}
		}
		if e.After != nil {
			rows = append(rows, e.After.String())
		}
	}
	err = c.db.Exec(fmt.Sprintf("CREATE TEMP TABLE assigned (%s); INSERT INTO assigned TABLE %s", cmp.Or(columns, "LIKE "+v.name), v.name))
	if err = cmp.Or(err, c.db.Exec("SELECT * FROM "+pgoracle.Rows("assigned", rows))); err != nil {
		v.judge(notRun, fmt.Errorf("the golden output does not have the sink's types: %w", err))
		return
	}
	if err := c.db.Compare("assigned", rows); err != nil {
		v.judge(failed, fmt.Errorf("the golden output against the job's rows: %w", err))
		return
	}
	c.conclude(v, len(rows), nil)
}

type object map[string]json.RawMessage

func (o object) String() string {
	text, _ := json.Marshal(o) // its values are valid JSON
	return string(text)
}

// event is a Debezium change event.
type event struct{ Before, After object }

// readEvents reads lines of JSON. A plain row is an insertion.
func readEvents(path string) (events []event, err error) {
	text, err := os.ReadFile(path)
	for line := range strings.Lines(string(text)) {
		var e event
		if err = json.Unmarshal([]byte(line), &e); err == nil && e.Before == nil && e.After == nil {
			err = json.Unmarshal([]byte(line), &e.After)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		events = append(events, e)
	}
	return events, err
}
