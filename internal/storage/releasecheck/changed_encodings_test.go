package releasecheck_test

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
)

// Only changes that would misread existing data are rejected.
func TestReconcileTopologyChanges(t *testing.T) {
	const log, by = "app-counts-changelog", "app-by-repartition"
	ids := map[string]string{log: "1", by: "2"}
	for name, test := range map[string]struct {
		change func(map[string]inventory.Topic)
		ids    map[string]string
		want   string // expected error; empty if compatible
	}{
		"the same":       {func(map[string]inventory.Topic) {}, ids, ""},
		"another window": {edit(log, func(t *inventory.Topic) { t.Window = "20m" }), ids, `window is now "20m" but was "1h"`},
		"another kind":   {edit(log, func(t *inventory.Topic) { t.Kind = "session" }), ids, `kind is now "session" but was "window"`},
		"another value":  {edit(log, func(t *inventory.Topic) { t.Value = "json" }), ids, `value encoding is now "json" but was "int64"`},
		"other records": {edit(by, func(t *inventory.Topic) { t.Value = "json" }), ids,
			`topic app-by-repartition has key and value encodings "string" and "msgpack-map", but the topology uses "string" and "json"`},
		"more writers": {edit(by, func(t *inventory.Topic) { t.Writers = 3 }), ids, ""},
		"fewer writers": {edit(by, func(t *inventory.Topic) { t.Writers, t.From = 1, []string{"new"} }), ids,
			"was written by 2 tasks reading [in], but is now written by 1 tasks reading [new]"},
		"another partitioner": {edit(by, func(t *inventory.Topic) { t.Placed, t.Hash = "country", "" }), ids,
			`topic app-by-repartition were partitioned by the hash murmur2, but are now partitioned by the partitioner "country"`},
		"another hash": {edit(by, func(t *inventory.Topic) { t.Hash = "crc32" }), ids,
			"were partitioned by the hash murmur2, but are now partitioned by the hash crc32"},
		"other sources":   {edit(by, func(t *inventory.Topic) { t.From = []string{"in", "more"} }), ids, ""},
		"recreated topic": {edit(log, func(t *inventory.Topic) { t.Window = "20m" }), map[string]string{log: "3", by: "2"}, ""},
		"renamed": {func(all map[string]inventory.Topic) {
			all["app-renamed-changelog"] = all[log]
			delete(all, log)
		}, ids, ""},
	} {
		t.Run(name, func(t *testing.T) {
			has, err := releasecheck.Reconcile(nil, counts("1h"), ids)
			require.NoError(t, err)
			want := counts("1h")
			test.change(want)
			next, err := releasecheck.Reconcile(has, want, test.ids)
			if test.want != "" {
				require.ErrorContains(t, err, test.want)
				return
			}
			require.NoError(t, err)
			for name, topic := range want {
				topic.ID = test.ids[name]
				require.Equal(t, topic, next.Topics[name])
			}
			require.Contains(t, next.Topics, log, "old topics stay in the inventory")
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

// A removed state variable still has rows in the changelog, so it is checked when it is declared again.
func TestReconcileStateVariables(t *testing.T) {
	of := func(pieces map[string]inventory.Piece) map[string]inventory.Topic {
		return map[string]inventory.Topic{"log": {Format: 1, Role: inventory.Changelog, Store: "p", Kind: "processor", Pieces: pieces}}
	}
	ids := map[string]string{"log": "1"}
	list, value := map[string]inventory.Piece{"a": {Kind: "list", Encoding: "int64"}},
		map[string]inventory.Piece{"b": {Kind: "value", Encoding: "json"}}
	has, err := releasecheck.Reconcile(nil, of(list), ids)
	require.NoError(t, err)
	has, err = releasecheck.Reconcile(has, of(value), ids)
	require.NoError(t, err)
	both := maps.Clone(list)
	maps.Copy(both, value)
	require.Equal(t, both, has.Topics["log"].Pieces)
	_, err = releasecheck.Reconcile(has, of(map[string]inventory.Piece{"a": {Kind: "value", Encoding: "int64"}}), ids)
	require.ErrorContains(t, err, `store p is incompatible with its changelog log: kind of a is now "value" but was "list"`)
}

// A database sink's log topic must keep its role and encodings.
func TestReconcileDatabaseLog(t *testing.T) {
	of := func(role, key, value string) map[string]inventory.Topic {
		return map[string]inventory.Topic{"log": {Format: 1, Role: role, Store: "rows", Key: key, Value: value}}
	}
	ids := map[string]string{"log": "1"}
	has, err := releasecheck.Reconcile(nil, of(inventory.DatabaseLog, "string", "json"), ids)
	require.NoError(t, err)
	_, err = releasecheck.Reconcile(has, of(inventory.DatabaseLog, "string", "json"), ids)
	require.NoError(t, err)
	_, err = releasecheck.Reconcile(has, of(inventory.DatabaseLog, "string", "int64"), ids)
	require.ErrorContains(t, err,
		`database sink rows: changelog topic log has key and value encodings "string" and "json", but the topology uses`)
	_, err = releasecheck.Reconcile(has, of(inventory.Changelog, "string", "json"), ids)
	require.ErrorContains(t, err, "topic log is now the changelog of rows, but was previously a database-log")
}

func TestReconcileRejectsNewerFormat(t *testing.T) {
	want := counts("1h")
	has, err := releasecheck.Reconcile(nil, want, nil)
	require.NoError(t, err)
	newer := has.Topics["app-counts-changelog"]
	newer.Format, newer.ID = 99, "1"
	has.Topics["app-counts-changelog"] = newer
	_, err = releasecheck.Reconcile(has, want, map[string]string{"app-counts-changelog": "1"})
	require.ErrorContains(t, err, "topic app-counts-changelog was written by a newer version of Weir (format 99; this version "+
		"supports up to 1)")
}

// A topic missing from the metadata was either deleted or just created, possibly by an instance with an incompatible
// topology.
func TestReconcileTopicMissingFromMetadata(t *testing.T) {
	const log = "app-counts-changelog"
	by := map[string]string{"app-by-repartition": "2"}
	has, err := releasecheck.Reconcile(nil, counts("1h"), map[string]string{log: "1", "app-by-repartition": "2"})
	require.NoError(t, err)
	next, err := releasecheck.Reconcile(has, counts("20m"), by)
	require.NoError(t, err)
	by[log] = "1"
	_, err = releasecheck.Reconcile(next, counts("20m"), by)
	require.ErrorContains(t, err, "store counts is incompatible")
	by[log] = "3"
	next, err = releasecheck.Reconcile(next, counts("20m"), by)
	require.NoError(t, err)
	require.Equal(t, "20m", next.Topics[log].Window)
}
