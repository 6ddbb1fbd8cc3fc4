package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// An overlayBuilder builds test binaries from changed sources, without touching a file of the module. It is not safe for concurrent use.
type overlayBuilder struct {
	root    string // directory of the module
	scratch string // directory for sources and binaries

	files int
}

func (b *overlayBuilder) newFile(pattern string) string {
	b.files++
	return filepath.Join(b.scratch, fmt.Sprintf(pattern, b.files))
}

// write stores changed sources, by path in the module, and returns the path of a file for go build -overlay.
func (b *overlayBuilder) write(changed map[string][]byte) (overlay string, err error) {
	replace := map[string]string{}
	for path, src := range changed {
		original, err := filepath.Abs(filepath.Join(b.root, path))
		if err != nil {
			return "", err
		}
		replace[original] = b.newFile("source%d.go")
		if err := os.WriteFile(replace[original], src, 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay = b.newFile("overlay%d.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}

// build builds the tests of the package in dir, and returns the path of the binary.
func (b *overlayBuilder) build(ctx context.Context, dir, overlay string) (binary string, err error) {
	binary = b.newFile("tests%d")
	c := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-overlay="+overlay, "-o="+binary, "./"+dir)
	c.Dir = b.root
	if out, err := c.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%v: %w\n%s", c.Args, err, out)
	}
	return binary, nil
}
