// Command corpus runs the public SQL tests of RisingWave and Arroyo as Weir jobs. It needs PostgreSQL, and checkouts of those projects:
//
//	go run ./streamsql/internal/test/corpus -risingwave risingwave/e2e_test/streaming -arroyo arroyo/crates/arroyo-sql-testing
//
// It adapts the files: tables get topics and hidden keys, column types that Weir lacks are widened, a view's ORDER BY without LIMIT is
// removed, and Arroyo's sinks and windows become views and window functions.
//
// It prints a verdict for each view, then totals and the most frequent rejections. The exit code is 1 if an accepted view has rows
// that neither the test nor PostgreSQL expects.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/streamsql/internal/test/pgoracle"
)

// suite is a project's directory of test files.
type suite struct {
	name, dir, extension string
	run                  func(c *catalog, dir, path string) error
}

func main() {
	risingWave := flag.String("risingwave", "", "`directory` e2e_test/streaming of RisingWave")
	arroyo := flag.String("arroyo", "", "`directory` crates/arroyo-sql-testing of Arroyo")
	only := flag.String("only", "", "run only the files whose path contains this `text`")
	flag.Parse()
	if *risingWave == "" && *arroyo == "" {
		flag.Usage()
		os.Exit(2)
	}
	if err := run(*only, suite{"RisingWave", *risingWave, ".slt", runRisingWave}, suite{"Arroyo", *arroyo, ".sql", runArroyo}); err != nil {
		fmt.Fprintln(os.Stderr, "corpus:", err)
		os.Exit(1)
	}
}

func run(only string, suites ...suite) error {
	db, err := pgoracle.Open()
	if err != nil {
		return err
	}
	defer db.Close()
	for _, s := range suites {
		if s.dir != "" {
			err = errors.Join(err, s.runFiles(db, only))
		}
	}
	return err
}

func (s suite) runFiles(db *pgoracle.DB, only string) error {
	r := report{rejections: map[string]int{}}
	err := filepath.WalkDir(s.dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != s.extension || !strings.Contains(path, only) {
			return err
		}
		if err := db.Exec(postgresFunctions); err != nil {
			return err
		}
		c := &catalog{db: db}
		if err := s.run(c, s.dir, path); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		r.add(strings.TrimPrefix(path, filepath.Clean(s.dir)+"/"), c.views)
		return db.Reset()
	})
	if err != nil {
		return err
	}
	return r.finish(s.name)
}
