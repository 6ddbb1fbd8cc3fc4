package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
)

// tidy tidies the go.mod and go.sum files of a checkout's nested modules. It keeps the required versions of Weir's modules.
func tidy(ctx context.Context, checkout string) (err error) {
	h, err := newLocalHost(ctx, checkout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	w, err := readWorkspace(h.checkout)
	if err != nil {
		return err
	}
	return h.tidyWorkspace(ctx, w)
}

func (h *localHost) tidyWorkspace(ctx context.Context, w *workspace) error {
	for _, m := range w.nested {
		if err := h.tidyModule(ctx, w, m); err != nil {
			return fmt.Errorf("module %s: %w", m.dir, err)
		}
	}
	return nil
}

// tidyModule runs go mod tidy against the workspace's code. A plain go mod tidy would read the required release, which can lack
// packages that m imports by now.
func (h *localHost) tidyModule(ctx context.Context, w *workspace, m nestedModule) error {
	dir := filepath.Join(w.dir, m.dir)
	sums, err := os.ReadFile(filepath.Join(dir, "go.sum"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	modCopy, sumCopy := filepath.Join(h.temp, "tidy.mod"), filepath.Join(h.temp, "tidy.sum")
	if err := errors.Join(os.WriteFile(modCopy, modfile.Format(m.file.Syntax), 0o644), os.WriteFile(sumCopy, sums, 0o644)); err != nil {
		return err
	}
	replace, restore := []string{"mod", "edit"}, []string{"mod", "edit"}
	for _, module := range w.ownRequirements(m) {
		replace = append(replace, "-replace="+module+"="+filepath.Join(w.dir, dirOf(module)))
		restore = append(restore, "-dropreplace="+module)
	}
	for _, args := range [][]string{replace, {"mod", "tidy"}, restore} {
		if _, err := h.goIn(ctx, dir, append(args, "-modfile="+modCopy)...); err != nil {
			return err
		}
	}
	tidyMod, modErr := os.ReadFile(modCopy)
	tidySums, sumErr := os.ReadFile(sumCopy)
	if err := errors.Join(modErr, sumErr); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "go.mod"), tidyMod, 0o644),
		os.WriteFile(filepath.Join(dir, "go.sum"), withOwnSums(tidySums, sums), 0o644),
	)
}

// withOwnSums adds the checksums of Weir's modules from the previous go.sum, because go mod tidy drops those of replaced modules.
func withOwnSums(sums, previous []byte) []byte {
	moduleOf := func(line string) string {
		module, _, _ := strings.Cut(line, " ")
		return module
	}
	lines := slices.Collect(strings.Lines(string(sums)))
	for line := range strings.Lines(string(previous)) {
		if strings.HasPrefix(moduleOf(line)+"/", rootModule+"/") {
			lines = append(lines, line)
		}
	}
	slices.SortStableFunc(lines, func(a, b string) int { return strings.Compare(moduleOf(a), moduleOf(b)) })
	return []byte(strings.Join(lines, ""))
}
