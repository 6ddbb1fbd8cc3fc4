package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
)

// An event is a line of the output of go test -json.
type event struct{ Action, Package, Test, Output string }

// audit reads the output of go test -json, and prints the result of each package and the output of failed tests. It returns an error
// unless the jobs have run as the runner itself would require.
func (r *runner) audit(jobs []*job, in io.Reader, out io.Writer) error {
	byPackage := map[string]results{}
	pending := map[symbol][]string{} // output of the tests that have not passed
	var errs []error
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil {
			fmt.Fprintln(out, lines.Text())
			continue
		}
		if byPackage[e.Package] == nil {
			byPackage[e.Package] = results{}
		}
		id := symbol{e.Package, e.Test}
		switch {
		case e.Test == "" && e.Action == "fail":
			errs = append(errs, fmt.Errorf("%s failed", e.Package))
			for test, output := range pending {
				if test.pkg == e.Package {
					fmt.Fprint(out, strings.Join(output, ""))
				}
			}
		case e.Test == "" && e.Output != "PASS\n":
			fmt.Fprint(out, e.Output)
		case e.Action == "output":
			pending[id] = append(pending[id], e.Output)
		case e.Action == "fail":
			byPackage[e.Package][e.Test] = "FAIL"
		case e.Action == "pass" || e.Action == "skip":
			byPackage[e.Package][e.Test] = strings.ToUpper(e.Action)
			delete(pending, id)
		}
	}
	for _, j := range jobs {
		if err := r.verify(j, byPackage[j.pkg.importPath]); err != nil {
			errs = append(errs, fmt.Errorf("%v: %w", j, err))
		}
	}
	return errors.Join(append(errs, lines.Err())...)
}
