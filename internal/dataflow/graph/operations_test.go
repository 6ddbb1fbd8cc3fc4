package graph

import (
	"io/fs"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryOperationDeclaresEveryProperty(t *testing.T) {
	for _, op := range Operations() {
		for field, value := range reflect.ValueOf(op.declared).Fields() {
			assert.False(t, value.IsZero(), "%s does not declare %s", op, field.Name)
		}
	}
}

// namesOperation returns a pattern for code that asks for a particular operation. Comparing the operations of two releases is allowed.
func namesOperation() *regexp.Regexp {
	return regexp.MustCompile(strings.Join([]string{
		`([=!]=|case|\[\]\*(graph\.)?Operation\{) ?(graph\.)?[oO]p[A-Z]\w+`,
		`\.Op(\.Name|\.String\(\))? [=!]= "(` + strings.Join(slices.Collect(maps.Keys(operations)), "|") + `)"`,
		`switch \w+\.Op\b`,
		`(strings|slices)\.\w+\([^()]*\.Op\b`,
	}, "|"))
}

func TestNoCodeAsksForAParticularOperation(t *testing.T) {
	forbidden := namesOperation()
	for _, bad := range []string{`n.Op == graph.OpMap`, `case OpMap:`, `o.Op != "join"`, `switch n.Op.Name {`, `strings.Contains(s.Op, "x")`} {
		require.Regexp(t, forbidden, bad)
	}
	usesOperations := regexp.MustCompile(`(?m)^package (graph|describe|stream|explain)$|/dataflow/graph"|/job/describe"`)
	root := os.DirFS("../../..")
	for _, dir := range []string{"cmd", "internal", "stream", "streamtest"} {
		require.NoError(t, fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			isProduct := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(path, "internal/test/")
			if err != nil || !isProduct || path == "internal/job/describe/older_binaries.go" {
				return err
			}
			text, err := fs.ReadFile(root, path)
			if strings.Contains(string(text), "Op") && usesOperations.Match(text) {
				assert.Empty(t, string(forbidden.Find(text)), "%s must decide by graph.Properties", path)
			}
			return err
		}))
	}
}
