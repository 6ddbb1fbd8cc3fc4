package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

const tutorial = "docs/getting-started.md"

var (
	saveAs    = regexp.MustCompile("Save this as `([^`]+)`")
	addImport = regexp.MustCompile("Import `([^`]+)`")
)

// followTutorial edits files as the tutorial says, and returns them. It calls run for each block of commands or of
// output, with the files as they are at that point.
func followTutorial(t *testing.T, run func(files map[string]string, language, block string)) map[string]string {
	text, err := os.ReadFile(filepath.Join(root, tutorial))
	require.NoError(t, err)
	page, files, end := string(text), map[string]string{}, 0
	for _, m := range fencedBlock.FindAllStringSubmatchIndex(page, -1) {
		prose, language, block := page[end:m[0]], page[m[2]:m[3]], page[m[4]:m[5]]
		end = m[1]
		if name := saveAs.FindStringSubmatch(prose); name != nil {
			files[name[1]] = block
			continue
		}
		if language != "go" {
			run(files, language, block)
			continue
		}
		if path := addImport.FindStringSubmatch(prose); path != nil {
			files["main.go"] = strings.Replace(files["main.go"], "\n)\n", fmt.Sprintf("\n%q\n)\n", path[1]), 1)
		}
		files["main.go"] = strings.Replace(files["main.go"], "\treturn top\n", block+"\treturn top\n", 1)
	}
	return files
}

func TestTutorialBuildsShop(t *testing.T) {
	files := followTutorial(t, func(map[string]string, string, string) {})
	for _, name := range []string{"topics.go", "main.go", "main_test.go"} {
		source, err := os.ReadFile(filepath.Join("shop", name))
		require.NoError(t, err)
		code := string(source[strings.Index(string(source), "package main\n"):])
		require.Equal(t, normalize(code), normalize(files[name]), name)
	}
}

func TestTutorialWorksAsWritten(t *testing.T) {
	tier.Integration(t, "builds streamrun and five versions of a job")
	r := newReader(t)
	followTutorial(t, func(files map[string]string, language, block string) {
		r.save(files)
		r.follow(language, block)
	})
	require.Equal(t, 5, r.outputs)
}

func TestReadmeWorksAsWritten(t *testing.T) {
	tier.Integration(t, "builds streamrun and a job, and runs the demo")
	r, previous := newReader(t), ""
	for _, block := range fencedBlock.FindAllStringSubmatch(readFiles(t, ".md")["README.md"], -1) {
		language := block[1]
		isExample := language == "go" || language == "text" && previous == "go" // package wordcount checks it and its output
		if !isExample {
			r.follow(language, block[2])
		}
		previous = language
	}
	require.Equal(t, 1, r.outputs)
}

// The tests above follow only fenced blocks, so they would miss a command in an indented one.
func TestOnlyTheStepWithDockerIsNotFollowed(t *testing.T) {
	pages := readFiles(t, ".md")
	steps, _, _ := strings.Cut(pages[tutorial], "\n## Run it on Kafka\n")
	prose := fencedBlock.ReplaceAllString(pages["README.md"]+steps, "")
	require.Empty(t, regexp.MustCompile(`(?m)^ {4}.*`).FindAllString(prose, -1), "put these commands in a block of sh")
}
