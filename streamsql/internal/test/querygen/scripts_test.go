package querygen

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
	"github.com/weirstream/weir/streamtest"
)

var (
	scriptComment   = regexp.MustCompile(`(?m)^--.*`)
	scriptWatermark = regexp.MustCompile(`, WATERMARK [^)]*`)
	scriptTable     = regexp.MustCompile(`^(CREATE TABLE|INSERT INTO|UPDATE|DELETE FROM) (\w+)`)
)

// A script has tables, changes of their rows, and queries as people write them. The column id of each table is its Kafka key.
type script struct {
	*testing.T
	db     *pgoracle.DB
	tables string
	input  []pgoracle.Record
}

func TestScriptsEqualPostgres(t *testing.T) {
	db := openPostgres(t)
	paths, _ := filepath.Glob("testdata/*.sql")
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			require.NoError(t, db.Reset())
			s := script{T: t, db: db}
			for statement := range strings.SplitSeq(scriptComment.ReplaceAllString(string(text), ""), ";\n") {
				s.execute(strings.TrimSpace(statement))
			}
		})
	}
}

func (s *script) query(sql string) [][]string {
	rows, err := s.db.Query(sql)
	require.NoError(s, err, sql)
	return rows
}

func (s *script) execute(statement string) {
	switch match := scriptTable.FindStringSubmatch(statement); {
	case statement == "":
	case match == nil:
		s.compare(statement)
	case match[1] == "CREATE TABLE":
		require.NoError(s, s.db.Exec(scriptWatermark.ReplaceAllString(statement, "")))
		s.tables += fmt.Sprintf("%s WITH (topic = '%s');\n", statement, match[2])
	default:
		for _, row := range s.query(fmt.Sprintf("%s RETURNING id, to_json(%s.*)", statement, match[2])) {
			if match[1] == "DELETE FROM" {
				row[1] = ""
			}
			s.input = append(s.input, pgoracle.Record{Topic: match[2], Key: row[0], Value: row[1], Time: start})
		}
	}
}

// compare checks the rows that a query has one second after its input. It counts their texts, so the query needs no key.
func (s *script) compare(query string) {
	later := strings.ReplaceAll(query, "now()", "("+clockStart+" + INTERVAL '1 s')")
	require.NoError(s, s.db.Exec("DROP VIEW IF EXISTS q CASCADE; CREATE VIEW q AS "+later), query)
	columns := s.query("SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = 'q'::regclass")[0][0]
	counted := "SELECT jsonb_build_array(" + columns + ")::text AS fields, count(*) FROM q GROUP BY 1"
	require.NoError(s, s.db.Exec("CREATE VIEW result AS "+counted))
	job := pgoracle.Job{Input: slices.DeleteFunc(slices.Clone(s.input), func(r pgoracle.Record) bool {
		return !regexp.MustCompile(`\b` + r.Topic + `\b`).MatchString(query)
	})}
	job.Input = append(job.Input, pgoracle.Record{Sleep: time.Second})
	for _, mode := range []string{"eventual", "serial"} {
		job.SQL = fmt.Sprintf("SET consistency = '%s'; %s CREATE VIEW q AS %s; CREATE MATERIALIZED VIEW v WITH (topic = 'result') AS %s",
			mode, s.tables, query, counted)
		rows, err := job.Run(streamtest.Partitions(2), streamtest.CommitEvery(9))
		if err == nil {
			err = s.db.Compare("result", rows)
		}
		if !assert.NoError(s, err, "%s: %s", mode, query) || !assert.NotEmpty(s, rows, query) {
			return
		}
	}
}
