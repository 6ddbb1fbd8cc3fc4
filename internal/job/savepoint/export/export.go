// Package export implements "streamrun state export", which prints the rows of one store in a savepoint as JSON lines.
package export

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/dataflow/graph"
	"github.com/weirstream/weir/internal/job/savepoint/rows"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/storage/savepoint"
)

// Command is the name of the job command.
const Command = "state-export"

// Options holds the arguments of the command.
type Options struct {
	Store     string `json:"store"`
	Savepoint string `json:"savepoint"` // location
}

// Run writes the open rows of a store to out, after the plan's migrations. It writes nothing if the store's files are corrupt.
func Run(ctx context.Context, p *graph.Plan, o Options, out io.Writer) error {
	n, err := findStore(p, o.Store)
	if err != nil {
		return err
	}
	sp, err := savepoint.Open(ctx, o.Savepoint)
	if err != nil {
		return err
	}
	converter, topic, err := converterOf(p, n, sp.Manifest)
	if err != nil {
		return err
	}
	files := sp.Manifest.FilesOf(topic)
	for _, f := range files { // a checksum is known only at the end of its file
		if err := sp.Read(ctx, f, func(savepoint.Record) error { return nil }); err != nil {
			return err
		}
	}
	w := bufio.NewWriter(out)
	exporter := rows.NewExporter(n, sp.Manifest.Inventory.Topics[topic], w)
	for _, f := range files {
		err := sp.Read(ctx, f, func(r savepoint.Record) error {
			return converter.Convert(rows.Record{Partition: f.Partition, Key: r.Key, Value: r.Value}, exporter.Write)
		})
		if err != nil {
			return errors.Join(err, w.Flush())
		}
	}
	return errors.Join(converter.Finish(exporter.Write), w.Flush())
}

func findStore(p *graph.Plan, name string) (*graph.Node, error) {
	var names []string
	for _, sub := range p.Subs {
		for _, n := range sub.Stores {
			if n.HasName(name) {
				return n, nil
			}
			names = append(names, n.Declared())
		}
	}
	if slices.ContainsFunc(p.Globals, func(n *graph.Node) bool { return n.Name == name }) {
		return nil, fmt.Errorf("%s is a global table, which savepoints do not hold; read its topic instead", name)
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("the job has no store %q; it has no state stores", name)
	}
	slices.Sort(names)
	return nil, fmt.Errorf("the job has no store %q; its stores are %s", name, strings.Join(names, ", "))
}

// converterOf returns a converter that drops the closed rows of store n and migrates the others, and the store's saved topic.
func converterOf(p *graph.Plan, n *graph.Node, m *savepoint.Manifest) (*rows.Converter, string, error) {
	// Partition counts are left unknown: rows are exported from where they are.
	comparison := releasecheck.Compare(p, make([]int32, len(p.Subs)), m.Inventory, releasecheck.Facts{App: m.App, Savepoint: true})
	change := comparison.Changes[slices.IndexFunc(comparison.Changes, func(c releasecheck.Change) bool { return c.Node == n })]
	saved, ok := m.Topic(change.Stored)
	if !ok {
		return nil, "", fmt.Errorf("savepoint %s of application %s has no store %s", m.ID, m.App, n.Declared())
	}
	if change.Action == releasecheck.Incompatible {
		return nil, "", fmt.Errorf("this release cannot read the saved rows; export them with the release that took the savepoint:\n%s",
			strings.Join(change.Problems, "\n"))
	}
	r := &rows.Restore{Plan: p, Saved: map[string]rows.Saved{
		change.Topic: {Topic: m.Inventory.Topics[change.Stored], Partitions: saved.Partitions(), Migrate: change.Migrate},
	}}
	for _, o := range m.Offsets {
		meta, err := o.Meta()
		if err != nil {
			return nil, "", err
		}
		if m.Inventory.Topics[o.Topic].Role == inventory.Repartition {
			o.Topic = p.App + strings.TrimPrefix(o.Topic, m.App)
		}
		r.Offsets = append(r.Offsets, checkpoint.Offset{Topic: o.Topic, Partition: o.Partition, Meta: meta})
	}
	converter, err := r.Converter(change.Topic)
	return converter, change.Stored, err
}
