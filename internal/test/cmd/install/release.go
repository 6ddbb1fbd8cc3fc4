package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// releaseSubject precedes the version in the commit of a release. A clone without tags finds the releases by it, and so does the Makefile.
const releaseSubject = "release: "

// release commits the requirements for a version to the checkout's main branch, and tags all modules. It changes the checkout only
// after the release has been installed from the temporary copy.
func release(ctx context.Context, checkout, version string, out io.Writer) (err error) {
	h, err := newLocalHost(ctx, checkout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.close()) }()
	w, err := readWorkspace(h.clone())
	if err != nil {
		return err
	}
	if err := errors.Join(h.verifyCheckout(ctx), h.verifyVersion(ctx, w, version)); err != nil {
		return err
	}
	if err := h.verifyModules(ctx, w); err != nil {
		return err
	}
	if err := h.publish(ctx, w, version); err != nil {
		return err
	}
	if err := h.installAll(ctx, w, out); err != nil {
		return err
	}
	tags := w.tags(version)
	if err := h.adopt(ctx, releaseSubject+version, tags); err != nil {
		return err
	}
	fmt.Fprintf(out, "To publish the release: git push --atomic origin main %s\n", strings.Join(tags, " "))
	return nil
}

func (h *localHost) verifyCheckout(ctx context.Context) error {
	if branch, _ := h.git(ctx, "branch", "--show-current"); branch != "main" {
		return errors.New("a release must be a commit of main; run git switch main")
	}
	return h.verifyCommitted(ctx)
}

func (h *localHost) verifyCommitted(ctx context.Context) error {
	changes, err := h.git(ctx, "status", "--porcelain")
	if changes != "" {
		return fmt.Errorf("the modules would lack these changes; commit or remove them:\n%s", changes)
	}
	return err
}

func (h *localHost) verifyVersion(ctx context.Context, w *workspace, version string) error {
	if semver.Canonical(version) != version || module.IsPseudoVersion(version) || module.Check(rootModule, version) != nil {
		return fmt.Errorf("invalid version %q: give a complete v0 or v1 version, as in make release VERSION=v0.1.0", version)
	}
	tags, err := h.git(ctx, "tag", "--list")
	if err != nil {
		return err
	}
	released := strings.Fields(tags)
	for _, m := range w.nested { // a clone can lack the tags
		released = append(released, requiredVersion(m.file, rootModule))
	}
	for _, tag := range released {
		if semver.Compare(version, filepath.Base(tag)) <= 0 {
			return fmt.Errorf("version %s is not later than release %s; choose a higher one", version, tag)
		}
	}
	return nil
}

// publish makes a release in the temporary copy.
//
// A module's go.sum has the checksums of the modules that it requires, so those are tagged first. Their checksums stay valid when the
// tags move to the final commit, because a module's archive excludes nested modules.
func (h *localHost) publish(ctx context.Context, w *workspace, version string) error {
	if err := w.require(version); err != nil {
		return err
	}
	tags := w.tags(version)
	for i, m := range w.nested {
		if err := h.commitCopy(ctx, tags[i]); err != nil { // the tag of the previous module, or of the root
			return err
		}
		if _, err := h.goIn(ctx, filepath.Join(w.dir, m.dir), "mod", "tidy"); err != nil {
			return fmt.Errorf("module %s: %w", m.dir, err)
		}
	}
	if err := h.commitCopy(ctx, tags...); err != nil {
		return err
	}
	return h.forgetDownloads()
}

// commitCopy commits all changes in the temporary copy, and points tags at the commit.
func (h *localHost) commitCopy(ctx context.Context, tags ...string) error {
	steps := [][]string{
		{"add", "--all"},
		{"-c", "user.name=rehearsal", "-c", "user.email=", "commit", "--quiet", "--allow-empty", "--message", "rehearsal"},
	}
	for _, tag := range tags {
		steps = append(steps, []string{"tag", "--force", tag})
	}
	for _, args := range steps {
		if _, err := command(ctx, h.clone(), h.env, "git", args...); err != nil {
			return err
		}
	}
	return nil
}

// adopt commits the files of the temporary copy to the checkout, under the maintainer's name, and tags that commit.
func (h *localHost) adopt(ctx context.Context, message string, tags []string) error {
	if _, err := h.git(ctx, "fetch", "--quiet", "--no-tags", h.clone(), "main"); err != nil {
		return err
	}
	commit, err := h.git(ctx, "commit-tree", "-p", h.head, "-m", message, "FETCH_HEAD^{tree}")
	if err != nil {
		return err
	}
	if _, err := h.git(ctx, "merge", "--quiet", "--ff-only", commit); err != nil {
		return err
	}
	for _, tag := range tags {
		if _, err := h.git(ctx, "tag", "--message", message, tag, commit); err != nil {
			return err
		}
	}
	return nil
}
