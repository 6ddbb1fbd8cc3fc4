package measure

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// FixedCompilerThreads is the JVM flag that lets a [Meter] account for all JIT compilation.
const FixedCompilerThreads = "-XX:-UseDynamicNumberOfCompilerThreads"

// BuildJob builds a main package, given relative to the repository, as streamrun build would, in the new directory dir. With a commit, it
// builds the current package against that commit's engine.
func BuildJob(ctx context.Context, jobPackage, dir, commit string) (binary string, err error) {
	return build(ctx, jobPackage, dir, commit, true)
}

// BuildRelease is like [BuildJob], but builds the package as the commit has it.
func BuildRelease(ctx context.Context, mainPackage, dir, commit string) (binary string, err error) {
	return build(ctx, mainPackage, dir, commit, false)
}

func build(ctx context.Context, jobPackage, dir, commit string, currentJob bool) (binary string, err error) {
	root, err := output(ctx, "", "go", "list", "-m", "-f", "{{.Dir}}", "github.com/weirstream/weir")
	if err != nil {
		return "", fmt.Errorf("cannot find the repository; run the benchmarks inside it: %w", err)
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	if commit != "" {
		tree := filepath.Join(dir, "tree")
		if err = export(ctx, root, commit, tree); err == nil && currentJob {
			err = replace(filepath.Join(tree, jobPackage), filepath.Join(root, jobPackage))
		}
		if err != nil {
			return "", err
		}
		root = tree
	}
	binary = filepath.Join(dir, filepath.Base(jobPackage))
	_, err = output(ctx, filepath.Join(root, jobPackage), "go", "build", "-trimpath", "-ldflags=-w", "-o", binary, ".")
	return binary, err
}

// export writes a commit's files to tree.
func export(ctx context.Context, root, commit, tree string) error {
	if _, err := output(ctx, root, "git", "archive", "--prefix=tree/", "-o", tree+".tar", "--end-of-options", commit); err != nil {
		return err
	}
	_, err := output(ctx, filepath.Dir(tree), "tar", "-xf", tree+".tar")
	return err
}

func replace(dir, with string) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	return os.CopyFS(dir, os.DirFS(with))
}

func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr, cmd.Env = dir, os.Stderr, append(os.Environ(), "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", program, strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// connectionVariables are the prefixes of the variables that say how to reach secured brokers.
var connectionVariables = regexp.MustCompile(`^WEIR_(TLS|SASL|AWS)`)

// JobEnv returns the environment for a measured process. The caller's runtime tuning, such as GOGC for faster builds, must not change the
// defaults under measurement. Nor may the settings of the caller's own job: WEIR_ID would make the process an instance of it.
func JobEnv() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains([]string{"GOGC", "GOMEMLIMIT", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"}, name) ||
			strings.HasPrefix(name, "WEIR_") && !connectionVariables.MatchString(name)
	})
}

// RunOrder returns the systems in the order of their runs. Every second repetition is reversed, because an earlier run tends to use more
// CPU than a later one.
func RunOrder[System any](systems []System, reps int) (order []System) {
	systems = slices.Clone(systems)
	for range reps {
		order = append(order, systems...)
		slices.Reverse(systems)
	}
	return order
}
