package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

// repository makes a module with the given files the working directory.
func repository(t *testing.T, files map[string]string) {
	tree := fstest.MapFS{"go.mod": {Data: []byte("module example\n")}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", tree))
}

func testsByJob(jobs []*job) map[string][]string {
	tests := map[string][]string{}
	for _, j := range jobs {
		tests[j.String()] = j.tests
	}
	return tests
}

func TestPlanFollowsHelpersAndDirectives(t *testing.T) {
	marker := symbolOf(tier.Integration)
	repository(t, map[string]string{
		"server/server.go": fmt.Sprintf("package server; import m %q; func Start() { m.%s() }", marker.pkg, marker.name),
		"a/a_test.go": `package a; import "example/server"
			var cases = []func(){server.Start}
			func (fixture) open() { server.Start() }
			func TestMain() {}
			func TestQuick() {}
			func TestMethod() { fixture{}.open() }
			func TestTable() { cases[0]() }
			//weir:race
			func TestConcurrent() {}`,
		"a/race_test.go":  "//go:build race\n\npackage a; func TestRaceOnly() {}",
		"b/go.mod":        "module other",
		"b/b_test.go":     "//weir:race\n\npackage b; func FuzzAny() {}",
		"b/plain_test.go": "//go:build !race\n\npackage b; import \"example/server\"; func TestPlainOnly() { server.Start() }",
		"b/d/d_test.go":   "package d; func TestQuick() {}",
		"c/c_test.go":     "//weir:integration\n\npackage c; func TestTool() {}\n//weir:race\nfunc TestConcurrent() {}",
	})
	s, err := scan()
	require.NoError(t, err)
	quick, integration := s.plan()
	require.Equal(t, map[string][]string{
		"a": {"TestQuick", "TestMethod", "TestTable", "TestConcurrent"}, "b": {"FuzzAny", "TestPlainOnly"}, "b/d": {"TestQuick"},
	}, testsByJob(quick))
	require.Equal(t, map[string][]string{
		"a": {"TestMethod", "TestTable"}, "a (race)": {"TestConcurrent", "TestRaceOnly"},
		"b": {"TestPlainOnly"}, "b (race)": {"FuzzAny"}, "b/d": {"TestQuick"},
		"c": {"TestTool"}, "c (race)": {"TestConcurrent"},
	}, testsByJob(integration))
}

func TestScanRejectsIneffectiveMarkers(t *testing.T) {
	for text, want := range map[string]string{
		"//go:build slow\n\npackage a":                   "runs in no tier",
		"package a\n//weir:race\n\nfunc TestA() {}":      "must precede",
		"package a\n//weir:integration\nfunc TestA() {}": "calls tier.Integration",
	} {
		repository(t, map[string]string{"a_test.go": text})
		_, err := scan()
		require.ErrorContains(t, err, want)
	}
}

func TestRunFailsUnlessEveryTestPasses(t *testing.T) {
	const header = `package a; import "testing"; `
	repository(t, map[string]string{
		"internal/test/passes/a/a_test.go": header + `func TestA(t *testing.T) { t.Log("--- SKIP: TestB") }`,
		"internal/test/fails/a/a_test.go":  header + `func TestA(t *testing.T) { t.Fail() }`,
		"internal/test/skips/a_test.go":    header + `func TestA(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Skip() }) }`,
		"internal/test/omits/a_test.go":    header + `func TestA(t *testing.T) {}; func TestMain(*testing.M) {}`,
		"broken/go.mod":                    "module broken",
		"broken/a_test.go":                 header + `func TestA(t *testing.T) { undefined() }`,
	})
	err := new(runner).run(t.Context(), nil)
	require.ErrorContains(t, err, "fails/a: exit status 1")
	require.ErrorContains(t, err, "skips: [TestA/sub] skipped, but not in the integration tier")
	require.ErrorContains(t, err, "omits: [TestA] reported no result")
	require.ErrorContains(t, err, "build the tests of module broken")
	require.NotContains(t, err.Error(), "passes/a")
}

func TestRaceDirectiveDetectsRace(t *testing.T) {
	tier.Integration(t, "needs the race detector")
	repository(t, map[string]string{"a/a_test.go": `package a; import "testing"
		//weir:race
		func TestA(t *testing.T) {
			n, done := 0, make(chan bool)
			go func() { n++; close(done) }()
			n++
			<-done
		}`})
	require.ErrorContains(t, (&runner{integration: true}).run(t.Context(), nil), "a (race): exit status")
}

func TestIntegrationSkipFailsOnlyInCI(t *testing.T) {
	r, j, skipped := runner{integration: true}, &job{tests: []string{"TestA"}}, results{"TestA": "SKIP"}
	t.Setenv("CI", "")
	require.NoError(t, r.verify(j, skipped))
	t.Setenv("CI", "true")
	require.ErrorContains(t, r.verify(j, skipped), "CI=true")
}

func TestIntegrationPackageMustSkipWithoutOptIn(t *testing.T) {
	const text = "//weir:integration\n" + `package a; import ("os"; "testing"); var tier = os.Getenv("WEIR_TESTS"); func TestA(*testing.T) {}`
	repository(t, map[string]string{
		"forgets/a_test.go": text,
		"skips/a_test.go":   text + `; func TestMain(m *testing.M) { if tier != "" { m.Run() } }`,
	})
	err := (&runner{integration: true}).run(t.Context(), nil)
	require.ErrorContains(t, err, "forgets: a plain go test ignores //weir:integration")
	require.NotContains(t, err.Error(), "skips")
}

func TestAuditRequiresEveryTestToPass(t *testing.T) {
	jobs := []*job{{pkg: &pkg{dir: "a", importPath: "a"}, tests: []string{"TestA", "TestB"}, maySkip: []string{"TestB"}}}
	var out strings.Builder
	audit := func(events ...string) error {
		out.Reset()
		in := "a message of make\n"
		for _, e := range events {
			action, test, _ := strings.Cut(e, " ")
			in += fmt.Sprintf(`{"Action":%q,"Package":"a","Test":%q,"Output":%[2]q}`+"\n", action, test)
		}
		return new(runner).audit(jobs, strings.NewReader(in), &out)
	}
	require.NoError(t, audit("pass TestA", "skip TestB", "pass"))
	require.ErrorContains(t, audit(), "a: [TestA TestB] reported no result")
	require.ErrorContains(t, audit("skip TestA/sub", "pass TestA", "skip TestB", "pass"), "[TestA/sub] skipped")
	require.EqualError(t, audit("output TestA", "fail TestA", "output TestB", "pass TestB", "fail"), "a failed")
	require.Equal(t, "a message of make\nTestA", out.String(), "only the failed test's output is printed")
}
