package checkout

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// The example's topics.
const (
	Orders    = "fulfillment-orders"
	Replies   = "fulfillment-replies"
	Warehouse = "fulfillment-warehouse"
	Carrier   = "fulfillment-carrier"
)

// Topics lists the topics that must exist before the example starts.
var Topics = []string{Orders, Replies, Warehouse, Carrier}

const example = "github.com/weirstream/weir/postgres/examples/checkout"

// Build compiles the example into dir. It returns the program's path and the SQL that creates its tables.
func Build(ctx context.Context, dir string) (program, schema string, err error) {
	program = filepath.Join(dir, "checkout")
	build := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-ldflags=-w", "-o", program, example)
	if out, err := build.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("cannot build %s; run this command in a clone of the repository: %w\n%s", example, err, out)
	}
	source, err := exec.CommandContext(ctx, "go", "list", "-find", "-buildvcs=false", "-f", "{{.Dir}}", example).Output()
	if err != nil {
		return "", "", fmt.Errorf("cannot find the directory of %s: %w", example, err)
	}
	text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(source)), "schema.sql"))
	return program, string(text), err
}
