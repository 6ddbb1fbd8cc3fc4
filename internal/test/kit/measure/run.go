package measure

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// A Run identifies one execution of a benchmark. It is the first line of a result file, and every further line is a result.
type Run struct {
	Commit string   `json:"commit"` // ends in "-dirty" if tracked files were changed
	Date   string   `json:"date"`
	CPU    string   `json:"cpu"`
	Cores  int      `json:"cores"`
	Args   []string `json:"args"`
}

var cpuModel = regexp.MustCompile(`(?m)^model name\s*: (.*)$`)

// ThisRun describes the current execution.
func ThisRun(ctx context.Context) Run {
	commit, _ := output(ctx, "", "git", "describe", "--always", "--dirty", "--abbrev=8", "--exclude=*") // an archive has no commit
	r := Run{cmp.Or(commit, "unknown"), time.Now().Format(time.DateOnly), runtime.GOARCH, runtime.NumCPU(), os.Args[1:]}
	info, _ := os.ReadFile("/proc/cpuinfo") // only Linux has it
	if match := cpuModel.FindSubmatch(info); match != nil {
		r.CPU = string(match[1])
	}
	return r
}

// BeginRun writes the first line of a result file.
func BeginRun(ctx context.Context, results io.Writer) error {
	return json.NewEncoder(results).Encode(ThisRun(ctx))
}

// IsCommitted reports whether the measured source is exactly that of a commit.
func (r Run) IsCommitted() bool {
	return r.Commit != "unknown" && !strings.HasSuffix(r.Commit, "-dirty")
}

// String returns the sentence that stands with the run's tables.
func (r Run) String() string {
	return fmt.Sprintf("Measured at commit %s on %s, with %d cores (%s).", r.Commit, r.Date, r.Cores, r.CPU)
}

// ReadRun reads the result file of one run.
func ReadRun[Result any](path string) (run Run, results []Result, err error) {
	file, err := os.Open(path)
	if err != nil {
		return run, nil, err
	}
	defer file.Close()
	lines := json.NewDecoder(file)
	lines.DisallowUnknownFields() // rejects the first line of a second run
	err = lines.Decode(&run)
	for err == nil && lines.More() {
		results = append(results, *new(Result))
		err = lines.Decode(&results[len(results)-1])
	}
	if err != nil {
		return run, nil, fmt.Errorf("%s is not the output of one run of this benchmark: %w", path, err)
	}
	return run, results, nil
}
