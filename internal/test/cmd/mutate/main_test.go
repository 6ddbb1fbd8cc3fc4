//weir:integration
package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func TestMain(m *testing.M) {
	tier.IntegrationPackage()
	m.Run()
}

// The tiny module: lib is tested by itself and by user.
var tiny = map[string]string{
	"go.mod": "module tiny\n\ngo 1.24\n",
	"lib/lib.go": `package lib

const one = 1

const two = 2

func Less(a, b int) bool { return a < b }

func Untested(a int) int { return a + a }

func UsersTest(a int) int { return a * a }

func Count(n int) (sum int) {
	for sum != n {
		sum++
	}
	return sum
}

func Text() string { return "a" + "b" }

func Named(n int) (err error) {
	m, err := 0, error(nil)
	_ = m
	return err
}

var seen int

func See[T any](n T) {
	seen--
	seen += 2
}
`,
	"lib/lib_test.go": `package lib

import (
	"testing"
)

func TestLess(t *testing.T) {
	switch len(t.Name()) {
	case two, 3:
		t.Fatal()
	}
	if !Less(1, 2) || Less(2, 1) || Count(3) != 3 || one != 1 {
		t.Fatal()
	}
	if See(0); seen != 1 {
		panic("seen")
	}
}
`,
	"user/user_test.go": `package user

import (
	"flag"
	"os"
	"testing"
	"tiny/lib"
)

var factor = flag.Int("factor", 0, "")

func TestSquare(t *testing.T) {
	if os.Mkdir("seen", 0o700) != nil {
		t.Fatal("this directory was used before")
	}
	if lib.UsersTest(3) != *factor*3 {
		t.Fatal()
	}
}
`,
}

func writeTiny(t *testing.T, old, new string) config {
	root := t.TempDir()
	for path, text := range tiny {
		path = filepath.Join(root, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte(strings.ReplaceAll(text, old, new)), 0o600))
	}
	return config{root: root, dirs: []string{"lib"}, others: []suite{{"user", []string{"-factor=3"}}}, seed: 1, n: 100}
}

// run runs the command and returns the test that killed each mutant, and the summary.
func run(t *testing.T, c config) (map[string]string, summary) {
	var out bytes.Buffer
	require.NoError(t, c.run(t.Context(), &out))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	killedBy := map[string]string{}
	for _, line := range lines[:len(lines)-1] {
		var r report
		require.NoError(t, json.Unmarshal([]byte(line), &r))
		require.Equal(t, r.Killed, r.By != "")
		killedBy[r.At+" "+r.Mutation] = r.By
	}
	var s summary
	require.NoError(t, json.Unmarshal([]byte(lines[len(lines)-1]), &s))
	return killedBy, s
}

func TestTinyModule(t *testing.T) {
	tier.Integration(t, "compiles every mutant")
	c := writeTiny(t, "", "")
	killedBy, s := run(t, c)
	require.Equal(t, map[string]string{
		"lib/lib.go:3:13 1 becomes 0":        "lib TestLess", // built separately
		"lib/lib.go:5:13 2 becomes 3":        "lib does not build",
		"lib/lib.go:7:37 < becomes <=":       "", // no test compares equal numbers
		"lib/lib.go:7:37 < becomes >=":       "lib TestLess",
		"lib/lib.go:9:37 + becomes -":        "",
		"lib/lib.go:11:38 * becomes /":       "user TestSquare",
		"lib/lib.go:14:10 != becomes ==":     "lib TestLess",
		"lib/lib.go:15:3 assignment removed": "timeout",
		"lib/lib.go:23:12 0 becomes 1":       "", // built separately
		"lib/lib.go:31:2 assignment removed": "lib TestLess",
		"lib/lib.go:32:2 assignment removed": "lib TestLess",
		"lib/lib.go:32:10 2 becomes 3":       "lib TestLess",
	}, killedBy)
	require.Equal(t, summary{Seed: 1, Possible: 14, Mutants: 12, Killed: 9, Timeouts: 1, Percent: 75}, s)

	src, err := os.ReadFile(filepath.Join(c.root, "lib/lib.go"))
	require.NoError(t, err)
	require.Equal(t, tiny["lib/lib.go"], string(src), "the sources are left alone")

	c.at, c.n = []string{"lib/lib.go:7"}, 1
	one, s := run(t, c)
	require.Len(t, one, 1)
	require.Equal(t, 2, s.Possible)
	again, _ := run(t, c)
	require.Equal(t, one, again, "a seed chooses the same mutants again")
}

func TestTestsMustPassFirst(t *testing.T) {
	c := writeTiny(t, "factor*3", "factor*4")
	require.ErrorContains(t, c.run(t.Context(), &bytes.Buffer{}), "the tests of user fail without any change (user TestSquare)")

	c = writeTiny(t, "package user", "package")
	require.ErrorContains(t, c.run(t.Context(), &bytes.Buffer{}), "user_test.go:")

	c.at = []string{"lib/lib.go:1"}
	require.ErrorContains(t, c.run(t.Context(), &bytes.Buffer{}), "no mutants found in lib lib/lib.go:1")
}
