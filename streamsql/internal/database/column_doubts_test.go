package database

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/bind"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

func TestDoubtsFollowAColumnThroughTheQuery(t *testing.T) {
	const table = `CREATE TABLE t (id int PRIMARY KEY, title text, rating text, code text, email text, during text, data text,
		at timestamptz, weight real)
		WITH (topic = 't', database = 'shop', table = 't'); CREATE MATERIALIZED VIEW v AS `
	catalog := sourceTable{columns: []sourceColumn{
		{Name: "id", Type: "integer"}, {Name: "title", Type: "text"}, {Name: "rating", Type: "rating", IsEnum: true},
		{Name: "code", Type: "character", Modifier: 3 + modifierOffset}, {Name: "email", Type: "citext"}, {Name: "during", Type: "tstzrange"},
		{Name: "data", Type: bytea}, {Name: "at", Type: "timestamp with time zone"}, {Name: "weight", Type: "real"},
	}}
	isAboutType := func(f finding) bool { return !strings.Contains(f.remedy, "COLLATE") }
	for query, want := range map[string]string{
		"SELECT * FROM t":                                                                   "",
		"SELECT id FROM t ORDER BY rating LIMIT 3":                                          "rating",
		"SELECT id FROM t ORDER BY id, rating LIMIT 3":                                      "",
		"SELECT rating FROM t ORDER BY rating::text LIMIT 3":                                "",
		"SELECT rating::text AS r FROM t ORDER BY rating LIMIT 3":                           "rating",
		"SELECT rating FROM t GROUP BY rating ORDER BY rating::text LIMIT 3":                "",
		"SELECT max(r) FROM (SELECT a.rating AS r FROM t a JOIN t b USING (id)) j":          "rating",
		"SELECT max(r) FROM (SELECT a.rating::text AS r FROM t a JOIN t b USING (id)) j":    "",
		"SELECT max(rating::text) AS a, max(rating) AS b FROM t":                            "rating",
		"SELECT id, rating FROM t GROUP BY id":                                              "",
		"SELECT id FROM t GROUP BY id HAVING rating > 'G'":                                  "rating",
		"SELECT string_agg(title, ',' ORDER BY rating) FROM t":                              "rating",
		"SELECT string_agg(title, ',' ORDER BY code) FROM t":                                "",
		"SELECT id FROM t WHERE code = 'USD' OR code LIKE 'E%' OR rtrim(code) = 'A'":        "",
		"SELECT id FROM t WHERE code::text = 'A'":                                           "code",
		"SELECT a.id FROM t a JOIN t b USING (code, data)":                                  "",
		"SELECT a.id FROM t a JOIN t b ON a.title = b.code":                                 "code",
		"SELECT id FROM t WHERE code NOT IN (SELECT code FROM t)":                           "",
		"SELECT title FROM t UNION ALL SELECT code FROM t":                                  "code",
		"SELECT coalesce(title, code) FROM t":                                               "code",
		"SELECT CASE WHEN id > 0 THEN code END AS c, CASE WHEN id > 0 THEN data END FROM t": "",
		"SELECT coalesce(data, 'none') FROM t":                                              "data",
		"SELECT lower(email) FROM t":                                                        "",
		"SELECT id, email FROM t GROUP BY id, email":                                        "",
		"SELECT DISTINCT email FROM t":                                                      "email",
		"SELECT id FROM t WHERE title NOT IN (SELECT email FROM t)":                         "email",
		"SELECT strpos(email, 'a') FROM t":                                                  "email",
		"SELECT sum(weight) FROM t":                                                         "weight",
		"SELECT id FROM t WHERE at >= '2026-06-01'":                                         "at",
		"SELECT id FROM t WHERE at >= DATE '2026-06-01'":                                    "at",
		"SELECT id FROM t WHERE at >= TIMESTAMPTZ '2026-06-01 10:00' - INTERVAL '1 hour'":   "at",
		"SELECT id FROM t WHERE at BETWEEN '2026-06-01 00:00:00.5 -02' AND 'infinity'":      "",
		"SELECT id FROM t WHERE at >= TIMESTAMP '2026-06-01' AT TIME ZONE 'UTC'":            "",
		"SELECT lower(during) FROM t":                                                       "during",
	} {
		job, err := bind.File("job.sql", table+query, bind.Environment{})
		require.NoError(t, err, query)
		captured, doubted := job.Captured[0], ""
		check := columnCheck{tables: map[*plan.Table]sourceTable{captured: catalog}}
		for i, column := range catalog.columns {
			if slices.ContainsFunc(check.findings(captured, i, column), isAboutType) {
				doubted += column.Name
			}
		}
		if len(captured.ZoneUses) > 0 {
			doubted += "at"
		}
		assert.Equal(t, want, doubted, query)
	}
}
