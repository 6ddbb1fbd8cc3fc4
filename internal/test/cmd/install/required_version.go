package main

import (
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/module"
)

// verifyRequirements checks each of Weir's modules that m requires.
func (h *localHost) verifyRequirements(ctx context.Context, w *workspace, m nestedModule, mainRevision string) error {
	for _, required := range w.ownRequirements(m) {
		if err := verifyReplacements(w, m, required); err != nil {
			return err
		}
		if err := h.verifyRequiredVersion(ctx, w, m, required, mainRevision); err != nil {
			return err
		}
	}
	return nil
}

// verifyRequiredVersion returns an error unless m requires a version of a module that is a commit of mainRevision,
// and that has the same code as HEAD in every package that m uses.
//
// Compiling is not enough. go install builds a command with exactly the required version, which would lack later fixes and
// would be a combination that no test has run.
func (h *localHost) verifyRequiredVersion(ctx context.Context, w *workspace, m nestedModule, required, mainRevision string) error {
	version := requiredVersion(m.file, required)
	if version == "" {
		return fmt.Errorf("%s/go.mod does not require %s", m.dir, required)
	}
	revision := path.Join(dirOf(required), version) // a tag
	if hash, err := module.PseudoVersionRev(version); err == nil {
		revision = hash
	}
	for _, tip := range []string{mainRevision, h.head} {
		if _, err := h.git(ctx, "merge-base", "--is-ancestor", revision, tip); err != nil {
			return fmt.Errorf("%s/go.mod requires %s %s, which is not a commit of %s", m.dir, required, version, tip)
		}
	}
	changed, err := h.changedDependencies(ctx, w, m, required, revision)
	if err != nil || len(changed) == 0 {
		return err
	}
	const maxListed = 5
	if len(changed) > maxListed {
		changed = append(changed[:maxListed], fmt.Sprintf("and %d more", len(changed)-maxListed))
	}
	return fmt.Errorf("%s/go.mod requires %s %s, which is too old: it lacks changes to %s",
		m.dir, required, version, strings.Join(changed, ", "))
}

// changedDependencies lists a required module's files that m is built from and that differ between revision and HEAD. Of the go.mod
// files, only the root module's counts, because update itself changes the others after the required commit.
func (h *localHost) changedDependencies(ctx context.Context, w *workspace, m nestedModule, required, revision string) ([]string, error) {
	diff, err := h.git(ctx, "diff", "--name-only", "--no-renames", "-z", revision, h.head, "--")
	if err != nil {
		return nil, err
	}
	format := `{{if and .Module (eq .Module.Path "` + required + `")}}{{$p := .ImportPath}}{{$p}}{{"\n"}}` +
		`{{range .EmbedFiles}}{{$p}}/{{.}}{{"\n"}}{{end}}{{end}}`
	env := append(slices.Clone(h.env), "GOWORK="+filepath.Join(w.dir, "go.work"))
	listed, err := command(ctx, filepath.Join(w.dir, m.dir), env, h.goBinary, "list", "-deps", "-f", format, "./...")
	if err != nil {
		return nil, err
	}
	used := strings.Split(listed, "\n") // packages and embedded files
	var changed []string
	for file := range strings.SplitSeq(diff, "\x00") {
		full := path.Join(rootModule, file)
		isSource := strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go")
		if file == "go.mod" || file != "" && slices.Contains(used, full) || isSource && slices.Contains(used, path.Dir(full)) {
			changed = append(changed, file)
		}
	}
	return changed, nil
}
