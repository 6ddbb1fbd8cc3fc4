package releasecheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// Versions of an account. All share the nested struct N, which changes in the source code for old and new types alike.
type (
	annotated[N any] struct {
		Cents int64
		Note  string
		Owner N
	}
	bare[N any] struct {
		Cents int64
		Owner N
	}
	rated[N any] struct {
		Cents, Rate int64
		Owner       N
	}
	name      struct{ First, Last string }
	reordered struct{ Last, First string }
	titled    struct{ First, Last, Title string }
)

func migrating[Old, New any]() version {
	return storing[New](fromNow, func(_ *graph.Graph, n *graph.Node) {
		n.Migrations = []graph.Migration{{From: shapeOf[Old](), Where: "job.go:1"}}
	})
}

// The last release of each sequence is judged after the others were restored in turn.
func TestMigrationRunsOnce(t *testing.T) {
	first, removal := storing[annotated[name]](), migrating[annotated[name], bare[name]]()
	addition := migrating[bare[name], rated[name]]()
	for what, test := range map[string]struct {
		releases []version
		want     Action
	}{
		"call stays":                   {[]version{first, removal, removal}, Kept},
		"nested field added later":     {[]version{first, removal, migrating[annotated[titled], bare[titled]]()}, Kept},
		"nested fields reordered":      {[]version{first, removal, migrating[annotated[reordered], bare[reordered]]()}, Kept},
		"store began with the call":    {[]version{removal, migrating[annotated[titled], bare[titled]]()}, Kept},
		"nested field added at once":   {[]version{first, migrating[annotated[titled], bare[titled]]()}, Migrated},
		"next migration":               {[]version{first, removal, addition}, Migrated},
		"next one and a nested field":  {[]version{first, removal, migrating[bare[titled], rated[titled]]()}, Incompatible},
		"nested field after addition":  {[]version{removal, addition, migrating[bare[titled], rated[titled]]()}, Kept},
		"migrated back and then again": {[]version{removal, addition, migrating[rated[name], bare[name]](), addition}, Migrated},
	} {
		t.Run(what, func(t *testing.T) {
			stored, c := test.releases[0].deploy(t), (*Comparison)(nil)
			for i, v := range test.releases[1:] {
				c = v.compare(t, stored, Facts{Savepoint: true})
				require.True(t, c.Err() == nil || i == len(test.releases)-2, c.Problems)
				stored = c.Restored(v.plan(t), nil)
			}
			require.Equal(t, test.want, c.Changes[0].Action, c.Problems)
		})
	}
}

func TestRemediesOfAnAmbiguousMigration(t *testing.T) {
	stored := migrating[annotated[name], bare[name]]().deploy(t)
	err := migrating[bare[titled], rated[titled]]().compare(t, stored, Facts{}).Err()
	require.ErrorContains(t, err, "cannot tell whether the migration at job.go:1 has run")
	require.Equal(t, StopFirst, storing[rated[titled]](fromNow).compare(t, stored, Facts{}).Verdict)
	require.Equal(t, NeedsRestore, migrating[bare[name], rated[titled]]().compare(t, stored, Facts{}).Verdict)
}
