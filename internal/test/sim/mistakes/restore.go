package main

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

//go:embed restore.txt
var restoreText string

// restoreTests names the test of internal/test/restores that each mistake of restore.txt must fail.
var restoreTests = map[string]string{
	"no-recreate":   "TestRunbooksEmbedded/rollback",
	"closed-rows":   "TestRunbooksEmbedded/merge",
	"fired-maximum": "TestRunbooksEmbedded/merge",
	"no-mark":       "TestInstanceCannotStartDuringRestore",
}

var failedAssertion = regexp.MustCompile(`(?m)^\s+Error:\s+(.*)(?:\n\s+(.{0,200}))?`)

// runRestore checks that each test of restoreTests passes without its mistake and fails with it.
func runRestore(ctx context.Context, only string) (bool, error) {
	all, err := parse(restoreText)
	if err != nil {
		return false, err
	}
	scratch, err := os.MkdirTemp("", "mistakes-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(scratch)
	binary, err := build(ctx, ".", scratch, "./internal/test/restores", all)
	if err != nil {
		return false, err
	}
	test := func(name, mistake string) ([]byte, error) {
		c := exec.CommandContext(ctx, binary, "-test.v", "-test.run=^"+strings.ReplaceAll(name, "/", "$/^")+"$")
		c.Env = append(os.Environ(), "WEIR_TESTS=quick", mistakeEnv+"="+mistake)
		return c.CombinedOutput()
	}
	foundAll := true
	for _, m := range all {
		if only != "" && !slices.Contains(strings.Split(only, ","), m.name) {
			continue
		}
		name := restoreTests[m.name]
		if out, _ := test(name, ""); !bytes.Contains(out, []byte("--- PASS: "+name+" ")) {
			return false, fmt.Errorf("test %s does not pass without any mistake:\n%s", name, out)
		}
		out, err := test(name, m.name)
		switch reason := failedAssertion.FindSubmatch(out); {
		case err == nil:
			foundAll = false
			fmt.Printf("NOT FOUND %s (%s) by %s\n", m.name, m.description, name)
		case reason == nil || !bytes.Contains(out, []byte("--- FAIL: "+name+" ")):
			return false, fmt.Errorf("mistake %s: the test failed outside an assertion: %w\n%s", m.name, err, out)
		default:
			fmt.Printf("found %s (%s)\n  in %s: %s %s\n", m.name, m.description, name, reason[1], reason[2])
		}
	}
	return foundAll, nil
}
