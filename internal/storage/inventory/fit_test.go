package inventory_test

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/inventory"
)

// What may change in a topology is no reason to refuse it, what would be misread is.
func TestFit(t *testing.T) {
	const log, by = "app-counts-changelog", "app-by-repartition"
	ids := map[string]string{log: "1", by: "2"}
	for name, test := range map[string]struct {
		change func(map[string]inventory.Topic)
		ids    map[string]string
		want   string // is said; nothing if it fits
	}{
		"the same":       {func(map[string]inventory.Topic) {}, ids, ""},
		"another window": {edit(log, func(t *inventory.Topic) { t.Window = "20m" }), ids, `its window is "20m" here and "1h" there`},
		"another kind":   {edit(log, func(t *inventory.Topic) { t.Kind = "session" }), ids, `its kind is "session" here and "window" there`},
		"another value":  {edit(log, func(t *inventory.Topic) { t.Value = "json" }), ids, `its value encoding is "json" here and "int64" there`},
		"other records": {edit(by, func(t *inventory.Topic) { t.Value = "json" }), ids,
			`topic app-by-repartition holds keys as "string" and values as "msgpack-map", and here they are "string" and "json"`},
		"more writers": {edit(by, func(t *inventory.Topic) { t.Writers = 3 }), ids, ""},
		"fewer writers": {edit(by, func(t *inventory.Topic) { t.Writers, t.From = 1, []string{"new"} }), ids,
			"was written by 2 tasks, which read [in], and is now by 1, which read [new]"},
		"another partitioner": {edit(by, func(t *inventory.Topic) { t.Placed = "country" }), ids,
			`the keys of repartition topic app-by-repartition were placed by their hash, and are now by the partitioner "country"`},
		"other sources": {edit(by, func(t *inventory.Topic) { t.From = []string{"in", "more"} }), ids, ""},
		"made again":    {edit(log, func(t *inventory.Topic) { t.Window = "20m" }), map[string]string{log: "3", by: "2"}, ""},
		"renamed": {func(all map[string]inventory.Topic) {
			all["app-renamed-changelog"] = all[log]
			delete(all, log)
		}, ids, ""},
	} {
		t.Run(name, func(t *testing.T) {
			has, err := (*inventory.Inventory)(nil).Fit(counts("1h"), ids)
			require.NoError(t, err)
			want := counts("1h")
			test.change(want)
			next, err := has.Fit(want, test.ids)
			if test.want != "" {
				require.ErrorContains(t, err, test.want)
				return
			}
			require.NoError(t, err)
			for name, topic := range want {
				topic.ID = test.ids[name]
				require.Equal(t, topic, next.Topics[name])
			}
			require.Contains(t, next.Topics, log, "what was there once is still known")
		})
	}
}

func edit(name string, change func(*inventory.Topic)) func(map[string]inventory.Topic) {
	return func(all map[string]inventory.Topic) {
		t := all[name]
		change(&t)
		all[name] = t
	}
}

// A processor may declare other pieces: what was left out is still in its changelog,
// and is compared when it comes back.
func TestFitPieces(t *testing.T) {
	of := func(pieces map[string]inventory.Piece) map[string]inventory.Topic {
		return map[string]inventory.Topic{"log": {Format: 1, Role: inventory.Changelog, Store: "p", Kind: "processor", Pieces: pieces}}
	}
	ids := map[string]string{"log": "1"}
	list, value := map[string]inventory.Piece{"a": {Kind: "list", Encoding: "int64"}},
		map[string]inventory.Piece{"b": {Kind: "value", Encoding: "json"}}
	has, err := (*inventory.Inventory)(nil).Fit(of(list), ids)
	require.NoError(t, err)
	has, err = has.Fit(of(value), ids)
	require.NoError(t, err)
	both := maps.Clone(list)
	maps.Copy(both, value)
	require.Equal(t, both, has.Topics["log"].Pieces)
	_, err = has.Fit(of(map[string]inventory.Piece{"a": {Kind: "value", Encoding: "int64"}}), ids)
	require.ErrorContains(t, err, `store p does not fit its changelog log: its kind of a is "value" here and "list" there`)
}

// The log of a database is read again: it must hold what the database is to be told, and be one.
func TestFitDatabaseLog(t *testing.T) {
	of := func(role, key, value string) map[string]inventory.Topic {
		return map[string]inventory.Topic{"log": {Format: 1, Role: role, Store: "rows", Key: key, Value: value}}
	}
	ids := map[string]string{"log": "1"}
	has, err := (*inventory.Inventory)(nil).Fit(of(inventory.DatabaseLog, "string", "json"), ids)
	require.NoError(t, err)
	_, err = has.Fit(of(inventory.DatabaseLog, "string", "json"), ids)
	require.NoError(t, err)
	_, err = has.Fit(of(inventory.DatabaseLog, "string", "int64"), ids)
	require.ErrorContains(t, err, `the log of the database of rows, topic log, holds keys as "string" and values as "json", and here they are`)
	_, err = has.Fit(of(inventory.Changelog, "string", "json"), ids)
	require.ErrorContains(t, err, "topic log is the changelog of rows here, and was a database-log")
}

// A newer version may have written what this one cannot read.
func TestNewerFormat(t *testing.T) {
	want := counts("1h")
	has, err := (*inventory.Inventory)(nil).Fit(want, nil)
	require.NoError(t, err)
	newer := has.Topics["app-counts-changelog"]
	newer.Format, newer.ID = 99, "1"
	has.Topics["app-counts-changelog"] = newer
	_, err = has.Fit(want, map[string]string{"app-counts-changelog": "1"})
	require.ErrorContains(t, err, "topic app-counts-changelog was written by a newer version of Weir, in format 99, and this one "+
		"reads formats up to 1")
}

// A topic that the brokers do not tell of may be deleted, or just have been created by
// an instance whose topology does not go together with this one's.
func TestFitUnseen(t *testing.T) {
	const log = "app-counts-changelog"
	by := map[string]string{"app-by-repartition": "2"}
	has, err := (*inventory.Inventory)(nil).Fit(counts("1h"), map[string]string{log: "1", "app-by-repartition": "2"})
	require.NoError(t, err)
	next, err := has.Fit(counts("20m"), by)
	require.NoError(t, err)
	by[log] = "1"
	_, err = next.Fit(counts("20m"), by)
	require.ErrorContains(t, err, "store counts does not fit")
	by[log] = "3"
	next, err = next.Fit(counts("20m"), by)
	require.NoError(t, err)
	require.Equal(t, "20m", next.Topics[log].Window)
}
