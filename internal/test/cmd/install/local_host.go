package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A localHost stands in for the repository's host. It serves a checkout's HEAD as the main branch.
type localHost struct {
	checkout string   // absolute path of the developer's checkout
	head     string   // its current commit
	temp     string   // holds everything that the localHost creates
	goBinary string   // the checkout's toolchain, which would otherwise be downloaded into the temporary module cache
	env      []string // directs the go command to this host
}

func newLocalHost(ctx context.Context, checkout string) (_ *localHost, err error) {
	h := &localHost{}
	if h.checkout, err = filepath.Abs(checkout); err != nil {
		return nil, err
	}
	if h.head, err = h.git(ctx, "rev-parse", "HEAD"); err != nil {
		return nil, err
	}
	if shallow, _ := h.git(ctx, "rev-parse", "--is-shallow-repository"); shallow == "true" {
		return nil, errors.New("this clone is shallow, so git cannot copy it; run git fetch --unshallow")
	}
	if h.temp, err = os.MkdirTemp("", "weir-install-"); err != nil {
		return nil, err
	}
	if err := errors.Join(h.copyRepository(ctx), h.configureGo(ctx)); err != nil {
		return nil, errors.Join(err, h.close())
	}
	return h, nil
}

func (h *localHost) close() error { return os.RemoveAll(h.temp) }

// clone returns the directory of the repository's copy. Its work tree has only committed files.
func (h *localHost) clone() string { return filepath.Join(h.temp, "repository") }

func (h *localHost) copyRepository(ctx context.Context) error {
	for _, args := range [][]string{
		{"init", "--quiet", h.clone()},
		{"-C", h.clone(), "fetch", "--quiet", "--no-tags", h.checkout, "HEAD:refs/remotes/checkout/head"},
		{"-C", h.clone(), "checkout", "--quiet", "-B", "main", h.head},
	} {
		if _, err := h.git(ctx, args...); err != nil {
			return err
		}
	}
	return h.tagReleases(ctx)
}

// tagReleases gives the copy the tags that the repository's host has. The checkout may lack them.
func (h *localHost) tagReleases(ctx context.Context) error {
	w, err := readWorkspace(h.clone())
	if err != nil {
		return err
	}
	log, err := h.git(ctx, "log", "--format=%H %s", "--grep=^"+releaseSubject+"v[0-9]")
	if err != nil {
		return err
	}
	for line := range strings.Lines(log) {
		commit, version, isRelease := strings.Cut(strings.TrimSpace(line), " "+releaseSubject)
		if !isRelease {
			continue
		}
		for _, tag := range w.tags(version) {
			if _, err := h.git(ctx, "-C", h.clone(), "update-ref", "refs/tags/"+tag, commit); err != nil {
				return err
			}
		}
	}
	return nil
}

func (h *localHost) configureGo(ctx context.Context) error {
	out, err := command(ctx, h.checkout, []string{"GOWORK=off"}, "go", "env", "GOROOT", "GOMODCACHE", "GOPROXY")
	if err != nil {
		return err
	}
	values := strings.Split(out, "\n")
	if len(values) != 3 {
		return fmt.Errorf("unexpected output of go env: %q", out)
	}
	goroot, sharedCache, configured := values[0], values[1], values[2]
	// The shared module cache is only read, as the first proxy. An unpublished commit must never be stored in it.
	proxies := []string{"file://" + filepath.ToSlash(filepath.Join(sharedCache, "cache", "download"))}
	for _, proxy := range strings.FieldsFunc(configured, func(r rune) bool { return r == ',' || r == '|' }) {
		if proxy != "direct" && proxy != "off" {
			proxies = append(proxies, proxy)
		}
	}
	owner := path.Dir(rootModule)
	h.goBinary = filepath.Join(goroot, "bin", "go")
	h.env = []string{
		"PATH=" + filepath.Dir(h.goBinary) + string(os.PathListSeparator) + os.Getenv("PATH"),
		"GOTOOLCHAIN=local", "GOWORK=off", "GOMODCACHE=" + filepath.Join(h.temp, "modules"), "GOBIN=" + h.bin(),
		"GOPROXY=" + strings.Join(proxies, ","), "GOPRIVATE=" + owner, "GONOPROXY=" + owner, "GONOSUMDB=" + owner,
		// With -trimpath, the build cache does not depend on the location of the module cache.
		"CGO_ENABLED=0", "GOFLAGS=-trimpath -modcacherw",
		"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_GLOBAL=" + os.DevNull, "GIT_CONFIG_NOSYSTEM=1", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url.file://" + filepath.ToSlash(h.clone()) + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + rootModule,
	}
	return nil
}

// forgetDownloads removes Weir's modules from the temporary module cache, so that the go command reads tags that have moved.
func (h *localHost) forgetDownloads() error {
	var errs []error
	for _, dir := range []string{"cache/vcs", "cache/download/" + rootModule, path.Dir(rootModule)} {
		errs = append(errs, os.RemoveAll(filepath.Join(h.temp, "modules", dir)))
	}
	return errors.Join(errs...)
}

// bin returns the directory in which go install puts commands.
func (h *localHost) bin() string { return filepath.Join(h.temp, "bin") }

// git runs git in the checkout.
func (h *localHost) git(ctx context.Context, args ...string) (string, error) {
	return command(ctx, h.checkout, nil, "git", args...)
}

// goIn runs the go command in dir, outside of any workspace.
func (h *localHost) goIn(ctx context.Context, dir string, args ...string) (string, error) {
	return command(ctx, dir, h.env, h.goBinary, args...)
}

// command runs a program and returns its standard output. The error includes all its output.
func command(ctx context.Context, dir string, env []string, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	var stdout, stderr bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	cmd.Env = slices.Concat(cmd.Environ(), env)
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(name), strings.Join(args, " "), err, &stdout, &stderr)
	}
	return strings.TrimSpace(stdout.String()), nil
}
