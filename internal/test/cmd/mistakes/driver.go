package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

// A driver runs the tests of a suite with one mistake at a time.
type driver struct {
	suite
	firstSeed, seeds int
	only             []string // names of mistakes; all if empty
	atOnce           int

	overlay  string            // has all mistakes
	binaries map[string]string // by directory
}

// run reports whether the tests found all selected mistakes.
func (d *driver) run(ctx context.Context) (foundAll bool, err error) {
	all, err := d.mistakes()
	if err != nil {
		return false, err
	}
	selected := slices.DeleteFunc(slices.Clone(all), func(m mistake) bool { return d.only != nil && !slices.Contains(d.only, m.name) })
	if len(selected) < len(d.only) {
		return false, fmt.Errorf("-only names a mistake that is not in %s", d.patches)
	}
	scratch, err := os.MkdirTemp("", "mistakes-")
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(scratch)
	if err := d.prepare(ctx, &overlayBuilder{root: ".", scratch: scratch}, all, selected); err != nil {
		return false, err
	}
	var missed atomic.Bool
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(d.atOnce)
	for _, m := range selected {
		g.Go(func() error {
			began := time.Now()
			out, err := d.runTest(ctx, d.test(m.name), m.name)
			switch took, evidence := time.Since(began).Round(time.Second), d.evidence(out); {
			case ctx.Err() != nil:
				return ctx.Err()
			case err == nil:
				missed.Store(true)
				fmt.Printf("NOT FOUND %s (%s), in %v\n", m.name, m.description, took)
			case evidence == "":
				return fmt.Errorf("mistake %s: the test failed without finding a wrong result: %w\n%s", m.name, err, out)
			default:
				fmt.Printf("found %s (%s), in %v\n  %s\n", m.name, m.description, took, evidence)
			}
			return nil
		})
	}
	err = g.Wait()
	return !missed.Load(), err
}

// prepare builds the tests of the selected mistakes, and checks that they pass without one.
func (d *driver) prepare(ctx context.Context, b *overlayBuilder, all, selected []mistake) error {
	changed, err := sources(b.root, all)
	if err != nil {
		return err
	}
	if d.overlay, err = b.write(changed); err != nil {
		return err
	}
	d.binaries = map[string]string{}
	checked := map[test]bool{}
	for _, m := range selected {
		t := d.test(m.name)
		if d.binaries[t.dir] == "" {
			if d.binaries[t.dir], err = b.build(ctx, t.dir, d.overlay); err != nil {
				return err
			}
		}
		if d.seeded || checked[t] {
			continue
		}
		checked[t] = true
		if out, err := d.runTest(ctx, t, "", "-test.v"); err != nil || !strings.Contains(out, "--- PASS: ") {
			return fmt.Errorf("the tests of %s do not pass without any mistake:\n%s", t.dir, out)
		}
	}
	return nil
}

func (d *driver) runTest(ctx context.Context, t test, mistake string, flags ...string) (output string, err error) {
	c := exec.CommandContext(ctx, d.binaries[t.dir], append(flags, "-test.run="+t.run, "-test.failfast", "-test.timeout=1h")...)
	// A program that the test builds needs the overlay too.
	c.Env = append(os.Environ(), mistakeEnv+"="+mistake, tier.Env+"="+cmp.Or(d.tier, "integration"),
		fmt.Sprintf("GOFLAGS=%s '-overlay=%s'", os.Getenv("GOFLAGS"), d.overlay))
	if d.seeded {
		c.Args = append(c.Args, fmt.Sprint("-sim.seed=", d.firstSeed), "-sim.shrink=false")
		c.Env = append(c.Env, fmt.Sprint(tier.CasesEnv, "=", d.seeds))
	}
	out, err := c.CombinedOutput()
	return string(out), err
}
