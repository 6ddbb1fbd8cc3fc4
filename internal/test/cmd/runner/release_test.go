package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReleaseTestsRunAgainstTheWorkingTree(t *testing.T) {
	const header = `package a; import "testing"; `
	repository(t, map[string]string{
		".gitignore":       buildDir,
		"a/old.go":         "package a; const Sum, Count, hidden = 1, 1, 0",
		"a/hidden_test.go": "package a; const _ = hidden",
		"a/results_test.go": header + `func TestA(t *testing.T) {
			for name, n := range map[string]int{"sum": Sum, "count": Count} { t.Run(name, func(t *testing.T) { if n != 1 { t.Error("got", n) } }) }
		}`,
	})
	out, err := exec.Command("sh", "-c", "git init && git add . && git -c user.name=test -c user.email= commit -m v1 && git rm -r a").
		CombinedOutput()
	require.NoError(t, err, string(out))
	runWith := func(name, text string) error {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
		return (&runner{release: "HEAD"}).run(t.Context(), nil)
	}
	const replaced, fails = "replaced a/hidden_test.go\n\tIt uses hidden.\n", "fails a TestA/sum got 2\n"
	list := differencesFile("HEAD")
	require.ErrorContains(t, runWith("a/new.go", "package a; const Sum, Count = 2, 1"), "build the tests")
	require.ErrorContains(t, runWith(list, replaced), "say so in "+list)
	require.ErrorContains(t, runWith(list, replaced+fails), list+":3: the entry has no reason")
	require.NoError(t, runWith(list, replaced+fails+"\tThe sum was too low."))

	err = runWith("a/new.go", "package a; const Sum, Count = 1, 2")
	require.ErrorContains(t, err, "TestA/sum is listed as a difference, but did not fail")
	require.ErrorContains(t, err, "TestA/count failed")
}

func TestListedTestMustFailForItsReasonAlsoInAChildProcess(t *testing.T) {
	failure := func(test, log string) string {
		return frame + "=== RUN   " + test + "\n" + log + "\n" + frame + "--- FAIL: " + test + " (0.00s)\n"
	}
	verify := func(log, child string) error {
		return verifyFailures(failure("TestA", log)+failure("TestAgain", "exit status 1: "+child),
			[]difference{{"TestA", "a_test.go:7"}, {"TestAgain", "exit status 1"}})
	}
	const child = "--- FAIL: TestA (0.00s)\n    a_test.go:7\n"
	require.NoError(t, verify("a_test.go:7", child))
	require.ErrorContains(t, verify("a_test.go:5", child), "TestA failed for another reason")
	require.ErrorContains(t, verify("a_test.go:7", child+"    --- FAIL: TestA/x (0.00s)\n"), "TestA/x failed for another reason")
	require.EqualError(t, verify("a_test.go:7", child+"--- FAIL: TestB (0.00s)\n"), "within TestAgain: TestB failed")
}
