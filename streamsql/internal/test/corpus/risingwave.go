package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

var (
	comment      = pattern(`(?m)^[\t\x20]*(?:#|--\x20)[^\n]*\n|--\x20[^\n']*$`)
	recordStart  = pattern(`(?m)^(include|statement|query)([^\n]*)((?:\n[^\n]*\S[^\n]*)*)`)
	createTable  = pattern(`^create table (?:if not exists )?(\w+)\s*\(`)
	createView   = pattern(`^create (materialized )?view (?:if not exists )?([\w.]+)\s*(\([^)]*\))?\s*as\b(.*)`)
	dropRelation = pattern(`^drop (?:materialized )?(table|view) (?:if exists )?(\w+)`)
	modification = pattern(`^(?:insert into|update|delete from) (\w+)`)
	redefinition = pattern(`^(?:alter (?:table|materialized view)|create sink \w+ into) (\w+)`)
	finalOrder   = pattern(` order by [^()]*$`)
	rowLimit     = pattern(`\b(limit|offset|fetch|distinct on)\b`)
	appendOnly   = pattern(`^\s*append only`)
	clockTime    = pattern(`^(\d\d:\d\d:\d\d)(?:(\.\d*[1-9])0*)?(?:\+00(?::00)?)?$`)
)

// runRisingWave runs a sqllogictest file. PostgreSQL executes its modifications, and its queries on the rows that Weir computed.
func runRisingWave(c *catalog, dir, path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	records := strings.ReplaceAll(comment.ReplaceAllString(string(text), ""), "\ninclude ", "\n\ninclude ")
	for _, m := range recordStart.FindAllStringSubmatch(records, -1) {
		argument := strings.TrimSpace(m[2])
		switch {
		case m[1] == "include":
			err = include(c, dir, filepath.Join(filepath.Dir(path), argument))
		case strings.HasPrefix(argument, "error"):
		case m[1] == "statement":
			for statement := range strings.SplitSeq(m[3]+"\n", ";\n") {
				c.execute(strings.Trim(statement, "; \t\n"))
			}
		default:
			query, expected, _ := strings.Cut(m[3], "\n----")
			c.check(query, strings.Split(expected, "\n")[1:])
			err = c.db.Exec("DISCARD TEMP")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func include(c *catalog, dir, glob string) error {
	paths, _ := filepath.Glob(glob)
	if len(paths) == 0 {
		return fmt.Errorf("the included file %s is missing; check out all of e2e_test", glob)
	}
	for _, path := range paths {
		if err := runRisingWave(c, dir, path); err != nil {
			return err
		}
	}
	return nil
}

// execute runs a statement that defines or changes a relation. It ignores the others, such as SET, FLUSH and CREATE INDEX.
func (c *catalog) execute(sql string) {
	if m := createTable.FindStringSubmatch(sql); m != nil {
		end := closing(sql, len(m[0]))
		options := strings.TrimPrefix(sql[end:], ")")
		t := c.createTable(strings.ToLower(m[1]), strings.TrimRight(sql[len(m[0]):end], ", \n"), appendOnly.MatchString(options))
		if rest := strings.Fields(appendOnly.ReplaceAllString(options, "")); len(rest) > 0 {
			t.broken = fmt.Errorf("table %s has the options %s", t.name, rest)
		}
	} else if m := createView.FindStringSubmatch(sql); m != nil {
		c.views = append(c.views, c.createView(strings.ToLower(m[2]), m[3], unordered(m[4])))
	} else if m := dropRelation.FindStringSubmatch(sql); m != nil {
		for _, dropped := range c.mentioned(m[2]) {
			_ = c.db.Exec("DROP " + m[1] + " " + m[2] + " CASCADE") // PostgreSQL may have rejected its creation
			c.live = slices.DeleteFunc(c.live, func(r *relation) bool { return r == dropped || slices.Contains(r.inputs, dropped) })
		}
	} else if m := modification.FindStringSubmatch(sql); m != nil {
		for _, t := range c.mentioned(m[1]) {
			t.broken = cmp.Or(t.broken, c.modify(t, sql))
		}
	} else if m := redefinition.FindStringSubmatch(sql); m != nil {
		for _, r := range c.mentioned(m[1]) {
			r.broken = fmt.Errorf("the file uses %s", m[0])
		}
	}
}

// unordered removes an ORDER BY that only determines how RisingWave stores a view.
func unordered(query string) string {
	if rowLimit.MatchString(query) {
		return query
	}
	return finalOrder.ReplaceAllString(query, "")
}

// check compares the result of a query with the expected lines, in any order.
func (c *catalog) check(query string, expected []string) {
	views := slices.DeleteFunc(c.mentioned(query), func(r *relation) bool { return r.table != nil })
	if len(views) == 0 || slices.ContainsFunc(views, func(v *relation) bool { return !c.materialize(v, false) }) {
		return
	}
	rows, err := c.db.Query(query)
	var lines []string
	for _, row := range rows {
		lines = append(lines, strings.Join(row, " "))
	}
	var difference error
	if got, want := normalize(lines), normalize(expected); !slices.Equal(got, want) {
		difference = fmt.Errorf("got %.300s, want %.300s", strings.Join(got, " | "), strings.Join(want, " | "))
	}
	for _, v := range views {
		if err != nil {
			v.judge(notRun, err)
		} else {
			c.conclude(v, len(expected), difference)
		}
	}
}

// normalize sorts lines and removes differences in formatting. Fractions keep 15 digits, because quotients have other scales.
func normalize(lines []string) (normal []string) {
	for _, line := range lines {
		fields := strings.Fields(strings.ReplaceAll(line, "(empty)", ""))
		for i, field := range fields {
			if f, err := strconv.ParseFloat(field, 64); err == nil && strings.Contains(field, ".") {
				field = strconv.FormatFloat(f, 'g', 15, 64)
			}
			fields[i] = clockTime.ReplaceAllString(field, "$1$2")
		}
		normal = append(normal, strings.Join(fields, " "))
	}
	slices.Sort(normal)
	return normal
}
