package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/registry"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

func TestPayments(t *testing.T) {
	schemas := srfake.New() // a registry in memory
	defer schemas.Close()
	client, err := sr.NewClient(sr.URLs(schemas.URL()))
	require.NoError(t, err)
	payments := registry.Avro[Payment](registry.Open(client))

	d := streamtest.New(t, topology(payments))
	d.Send(lines, "", "ann 1250", time.UnixMilli(1))
	d.Send(lines, "", "bob many", time.UnixMilli(2))
	require.Equal(t, map[string]Payment{"ann": {"ann", 1250}}, d.Latest(stream.NewTopic("payments", serde.String, payments)))
	require.True(t, schemas.SubjectExists("payments-value"))
}

func TestGuideContainsProgram(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/guides/schemas.md")
	require.NoError(t, err)
	program, err := os.ReadFile("main.go")
	require.NoError(t, err)
	_, code, _ := strings.Cut(string(program), "\npackage main\n")
	require.Contains(t, string(manual), code)
}
