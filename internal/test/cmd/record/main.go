// Command record runs a benchmark that prints Markdown tables, and stores the run for the manual. Run it in the repository's root:
//
//	go run ./internal/test/cmd/record backlog 'go run ./benchmarks/backlog'
//
// The file docs/results/runs/backlog.txt then has a line that identifies the run, the command's standard output, and the tables from
// its standard error, whose other lines report progress. If the command fails, the file stays as it was.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/internal/test/kit/measure"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: record NAME 'COMMAND'")
	}
	if err := record(context.Background(), filepath.Join("docs/results/runs", os.Args[1]+".txt"), os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func record(ctx context.Context, path, command string) error {
	run := measure.ThisRun(ctx)
	if !run.IsCommitted() {
		return errors.New("the manual names the commit of each run, so commit your changes first")
	}
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return err
	}
	run.Args = []string{command}
	var file, stderr bytes.Buffer
	if err := json.NewEncoder(&file).Encode(run); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath") // as streamrun builds jobs
	cmd.Stdout, cmd.Stderr = io.MultiWriter(&file, os.Stdout), io.MultiWriter(&stderr, os.Stderr)
	if err := cmd.Run(); err != nil {
		return err
	}
	for line := range strings.Lines(stderr.String()) {
		if strings.HasPrefix(line, "|") {
			file.WriteString(line)
		}
	}
	return os.WriteFile(path, file.Bytes(), 0o644)
}
