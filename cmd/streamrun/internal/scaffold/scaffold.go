// Package scaffold creates the Go module of a new job, for streamrun init.
package scaffold

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/mod/module"
)

// TemplateName is the name of the job in the template's files. Write replaces it with that of the new job.
const TemplateName = "starter"

// maxNameLength leaves room in Kafka's 249 characters for the names of internal topics, which begin with the job's.
const maxNameLength = 64

var unsafeInName = regexp.MustCompile(`[^a-z0-9]+`)

// Write creates a module with the files of template in dir, which must be new or empty. It returns the names of all files.
func Write(dir string, template fs.FS, l *Library) ([]string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	name := jobName(dir)
	files := moduleFiles(dir, name, l)
	entries, err := fs.ReadDir(template, ".")
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		text, err := fs.ReadFile(template, entry.Name())
		if err != nil {
			return nil, err
		}
		files[entry.Name()] = bytes.ReplaceAll(text, []byte(TemplateName), []byte(name))
	}
	if err := makeEmptyDirectory(dir); err != nil {
		return nil, fmt.Errorf("cannot create a job in %s: %w; name a new or empty directory that you may write to", dir, err)
	}
	names := slices.Sorted(maps.Keys(files))
	for _, file := range names {
		if err := writeNewFile(filepath.Join(dir, file), files[file]); err != nil {
			return nil, fmt.Errorf("the job in %s is incomplete: %w; fix that, remove its files, and run streamrun init again", dir, err)
		}
	}
	return names, nil
}

// jobName derives from dir a name that is valid in a module path, a topic name and a Go string.
func jobName(dir string) string {
	name := unsafeInName.ReplaceAllString(strings.ToLower(filepath.Base(dir)), "-")
	name = cmp.Or(strings.Trim(name[:min(len(name), maxNameLength)], "-"), "job")
	if module.CheckPath(modulePrefix+name) != nil { // reserved, as "aux" and "v1" are
		return name + "-job"
	}
	return name
}

// makeEmptyDirectory creates dir, or checks that it is empty. A new Git repository counts as empty.
func makeEmptyDirectory(dir string) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if entry.Name() != ".git" {
			return fmt.Errorf("it already contains %s", entry.Name())
		}
	}
	return err
}

// writeNewFile fails if the file exists, because another process may have created it since the directory was checked.
func writeNewFile(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}

// Tidy adds Weir's dependencies to the module that Write has created. The go command writes its progress and errors to log.
func Tidy(ctx context.Context, dir string, l *Library, log io.Writer) error {
	dir, err := filepath.Abs(dir) // as in Write, which matters if dir begins with ".." in a directory that is a symbolic link
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "mod", "tidy")
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, log, log
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("the job was written, but go mod tidy failed: %w\nIt needs access to a module proxy, and Go %s, which Go 1.21 "+
			"or newer downloads if GOTOOLCHAIN=auto is set. Fix the cause, and run go mod tidy in %s", err, l.goVersion, dir)
	}
	return nil
}
