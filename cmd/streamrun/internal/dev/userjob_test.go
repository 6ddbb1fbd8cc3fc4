package dev

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

// A packaged job processes a file with --once, then resumes without reloading it and stops on SIGINT.
func TestDevRunsAJobFromFiles(t *testing.T) {
	tier.Integration(t, "builds a job")
	job, err := streamruntest.Words()
	require.NoError(t, err)
	dir := t.TempDir()
	file := filepath.Join(dir, "lines.txt")
	require.NoError(t, os.WriteFile(file, []byte("the quick\nthe lazy\n"), 0o600))
	args := []string{"dev", job, "--load", "lines=" + file, "--state-dir", filepath.Join(dir, "home"), "--workers", "1"}
	p := streamruntest.Start(t, append(args, "--once")...)
	require.NoError(t, p.Wait(t))
	out := p.Out.String()
	require.Contains(t, out, "reads    lines (2 records were loaded)")
	require.Regexp(t, `counts  \S+ \S+  the  2\n`, out)
	require.Regexp(t, `results in counts`, out)
	require.Regexp(t, `wordcount-word-counts-changelog`, out, "internal topics must be listed")
	require.Regexp(t, `Read 2 records and wrote \d results, in \d+ commits; none aborted`, out,
		"the summary must be printed after the job exits")

	p = streamruntest.Start(t, args...)
	p.AwaitOutput(t, &p.Out, `lines \((0) records were loaded`)
	p.AwaitOutput(t, &p.Err, `HEALTHY: all records are processed; 2 of 2 tasks running`)
	require.NoError(t, p.Stop(t, syscall.SIGINT))
}

func TestDevRejectsInvalidLoad(t *testing.T) {
	tier.Integration(t, "builds a job")
	job, err := streamruntest.Words()
	require.NoError(t, err)
	for args, wantText := range map[string]string{
		"--load counts=x.txt": "the job does not read topic counts; it reads lines",
		"--load lines=x.txt":  "open x.txt",
		"--load lines=x.doc":  "x.doc",
	} {
		p := streamruntest.Start(t, append([]string{"dev", job, "--once"}, strings.Fields(args)...)...)
		require.Error(t, p.Wait(t))
		require.Equal(t, cli.ExitFailed, p.Cmd.ProcessState.ExitCode())
		require.Contains(t, p.Err.String(), wantText)
	}
}

// Orders from the past find their prices in a file without a time column.
func TestDevLoadsAnUndatedTableBeforeOlderRecords(t *testing.T) {
	tier.Integration(t, "builds a job")
	dir := t.TempDir()
	job, orders, prices := filepath.Join(dir, "prices.job"), filepath.Join(dir, "orders.csv"), filepath.Join(dir, "prices.csv")
	streamrun, err := streamruntest.Build()
	require.NoError(t, err)
	require.NoError(t, streamruntest.Command(streamrun, "build", "./testdata/prices", "-o", job))
	require.NoError(t, os.WriteFile(orders, []byte("item,at,count\ntea,2020-01-01T10:00:00Z,2\njam,2020-01-01T10:00:01Z,3\n"), 0o600))
	require.NoError(t, os.WriteFile(prices, []byte("item,at,cents\ntea,2019-01-01,150\njam,2019-01-01,400\n"), 0o600))
	start := func(priceOptions string, flags ...string) *streamruntest.Process {
		return streamruntest.Start(t, append([]string{
			"dev", job, "--load", "orders=" + orders + "?key=item&time=at", "--load", "prices=" + prices + "?key=item" + priceOptions,
		}, flags...)...)
	}
	const results = `(?s)totals +2020-01-01 10:00:00 +tea +300\n.*jam +1200\n`

	p := start("", "--once")
	require.NoError(t, p.Wait(t))
	require.Regexp(t, results, p.Out.String())

	p = start("", "--speed", "100")
	p.AwaitOutput(t, &p.Out, results)
	require.NoError(t, p.Stop(t, syscall.SIGINT))
	require.NotContains(t, p.Err.String(), "--speed has no effect")

	for load, message := range map[string]string{
		"orders=" + orders + "?key=item":         `--speed has no effect on topic (orders), whose records get the time of the load`,
		"prices=" + prices + "?key=item":         `--speed has no effect, because the loaded records do not differ in (time)`,
		"prices=" + prices + "?key=item&time=at": `--speed has no effect, because the loaded records do not differ in (time)`,
	} {
		p = streamruntest.Start(t, "dev", job, "--load", load, "--speed", "100")
		p.AwaitOutput(t, &p.Err, message)
		require.NoError(t, p.Stop(t, syscall.SIGINT))
	}

	for _, jobFlag := range []string{"-ttl=100000h", "-recent"} {
		p = start("", "--once", "--", jobFlag)
		require.Error(t, p.Wait(t))
		require.Contains(t, p.Err.String(), "the records before that would find no row", jobFlag)
		require.Contains(t, p.Err.String(), "the lookups of older records will miss them; name a time column with ?time=", jobFlag)
		p = start("&time=at", "--once", "--", jobFlag)
		require.NoError(t, p.Wait(t))
		require.Regexp(t, results, p.Out.String(), jobFlag)
	}
}

// The files hold the results of all runs with one --state-dir, whether the last one ends with --once or with SIGINT.
func TestDevSavesResults(t *testing.T) {
	tier.Integration(t, "builds a job")
	job, err := streamruntest.Words()
	require.NoError(t, err)
	dir := t.TempDir()
	input, table, log := filepath.Join(dir, "lines.txt"), filepath.Join(dir, "counts.csv"), filepath.Join(dir, "counts.jsonl")
	args := []string{"dev", job, "--load", "lines=" + input, "--state-dir", filepath.Join(dir, "home"), "--workers", "1", "--partitions", "3",
		"--save", "counts=" + table + "?key=word&latest", "--save", "counts=" + log}
	linesOf := func(file string) []string {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		return strings.Fields(string(text))
	}
	require.NoError(t, os.WriteFile(input, []byte("the quick\n"), 0o600))
	p := streamruntest.Start(t, append(args, "--once")...)
	require.NoError(t, p.Wait(t))
	require.Contains(t, p.Out.String(), "2 rows of counts saved to "+table)
	require.ElementsMatch(t, []string{"word,value", "the,1", "quick,1"}, linesOf(table))

	require.NoError(t, os.WriteFile(input, []byte("the quick\nthe\n"), 0o600))
	p = streamruntest.Start(t, args...)
	p.AwaitOutput(t, &p.Out, `counts  \S+ \S+  the  (2)\n`)
	require.NoError(t, p.Stop(t, syscall.SIGINT))
	require.ElementsMatch(t, []string{"word,value", "the,2", "quick,1"}, linesOf(table))
	require.ElementsMatch(t, []string{"1", "1", "2"}, linesOf(log))
}

func TestDevRejectsInvalidSaveBeforeItRuns(t *testing.T) {
	tier.Integration(t, "builds a job")
	job, err := streamruntest.Words()
	require.NoError(t, err)
	dir := t.TempDir()
	input := filepath.Join(dir, "lines.csv")
	require.NoError(t, os.WriteFile(input, []byte("text\n"), 0o600))
	require.NoError(t, os.Symlink(dir, filepath.Join(dir, "link")))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "folder.csv"), 0o700))
	for args, wantText := range map[string]string{
		"--save lines=DIR/x.csv":                               "the job does not write topic lines; it writes counts",
		"--save counts=DIR/missing/x.csv":                      "cannot create a file in",
		"--save counts=DIR/folder.csv":                         "is not a regular file",
		"--save counts=DIR/link/lines.csv":                     "would overwrite an input file",
		"--save counts=DIR/x.csv --save counts=DIR/link/x.csv": "another --save writes that file",
	} {
		flags := strings.Fields(strings.ReplaceAll(args, "DIR", dir))
		p := streamruntest.Start(t, append([]string{"dev", job, "--once", "--load", "lines=" + input}, flags...)...)
		require.Error(t, p.Wait(t))
		require.Contains(t, p.Err.String(), wantText)
		require.Empty(t, p.Out.String())
	}
}

func TestDevSavesTheResultsOfAnExample(t *testing.T) {
	dir := t.TempDir()
	input, output := filepath.Join(dir, "speech.txt"), filepath.Join(dir, "counts.jsonl")
	require.NoError(t, os.WriteFile(input, []byte("again again\n"), 0o600))
	p := streamruntest.Start(t, "dev", "wordcount", "--once", "--data", input, "--save", "counts="+output+"?key=word&latest")
	require.NoError(t, p.Wait(t))
	text, err := os.ReadFile(output)
	require.NoError(t, err)
	require.Equal(t, `{"word":"again","value":2}`+"\n", string(text))
}
