//weir:integration
package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/java"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

const page = "../../../../docs/guides/from-kafka-streams.md"

// classes are those whose methods the page lists, each under a heading.
var classes = []string{
	"kstream.KStream", "kstream.BranchedKStream", "kstream.KTable", "kstream.KGroupedStream", "kstream.KGroupedTable",
	"kstream.TimeWindowedKStream", "kstream.SessionWindowedKStream", "kstream.CogroupedKStream", "kstream.GlobalKTable",
	"processor.api.Processor", "processor.api.ProcessorContext", "processor.api.ProcessingContext", "processor.api.Record",
}

var row = regexp.MustCompile("(?m)^\\| `([a-zA-Z]+)` \\|")

func TestPageHasEveryMethod(t *testing.T) {
	kafkatest.Require(t, java.Missing())
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	program, err := buildKafka(t.Context())
	require.NoError(t, err)
	var full []string
	for _, class := range classes {
		full = append(full, "org.apache.kafka.streams."+class)
	}
	all, err := program.Methods(t.Context(), full...)
	require.NoError(t, err)
	for class, methods := range all {
		name := class[strings.LastIndexByte(class, '.')+1:]
		_, section, ok := strings.Cut(string(text), "\n### "+name+"\n")
		require.True(t, ok, "the page has no section %s", name)
		section, _, _ = strings.Cut(section, "\n#")
		var rows []string
		for _, match := range row.FindAllStringSubmatch(section, -1) {
			rows = append(rows, match[1])
		}
		methods = slices.DeleteFunc(methods, func(m string) bool { return slices.Contains([]string{"equals", "hashCode", "toString"}, m) })
		require.NotEmpty(t, methods)
		require.Equal(t, methods, rows, "the methods of %s", name)
	}
}

var blocks = regexp.MustCompile("(?s)```(go|java)\n(.*?)```")

// The page's programs are compiled here, and compared.
func TestPageShowsWhatIsCompared(t *testing.T) {
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	files := map[string]string{"go": "programs.go", "java": "kstreams/Programs.java"}
	found := blocks.FindAllStringSubmatch(string(text), -1)
	require.Len(t, found, 8)
	for _, block := range found {
		code, err := os.ReadFile(files[block[1]])
		require.NoError(t, err)
		require.True(t, strings.Contains(flush(string(code)), flush(block[2])), "this is not in %s:\n%s", files[block[1]], block[2])
	}
}

// flush returns code without indentation.
func flush(code string) string {
	lines := strings.Split(code, "\n")
	for i := range lines {
		lines[i] = strings.TrimSpace(lines[i])
	}
	return strings.Join(lines, "\n")
}
