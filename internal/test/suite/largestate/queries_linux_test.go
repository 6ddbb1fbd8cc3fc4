package largestate

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/stream"
)

const tableRows, rowBytes = 1000, 4000

// declareTables stores the input twice. The default serde does not keep the order of int16, so ranges of "numbers" are sorted.
func declareTables(top *stream.Topology) {
	rows := top.Stream(in).Map(func(key string) string { return key + strings.Repeat(".", rowBytes) })
	rows.ToTable("texts").Queried()
	rows.SelectKey(func(row string) int16 {
		n, _ := strconv.Atoi(strings.TrimRight(row, "."))
		return int16(n)
	}).Repartition("by-number").ToTable("numbers").Queried()
}

type page struct {
	Rows []struct{ Key json.RawMessage }
	Next string
}

func open(url string) (io.ReadCloser, error) {
	resp, err := http.Get(url + "&limit=1000&wait=30s")
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return nil, fmt.Errorf("status %s: %s", resp.Status, text)
	}
	return resp.Body, nil
}

func decode(body io.ReadCloser) (p page, err error) {
	defer body.Close()
	err = json.NewDecoder(body).Decode(&p)
	return p, err
}

// listAll follows the pages, and fails unless they have each key once.
func listAll(url string) error {
	keys, rows := map[string]bool{}, 0
	for cursor := ""; ; {
		body, err := open(url + cursor)
		if err != nil {
			return err
		}
		p, err := decode(body)
		for _, r := range p.Rows {
			keys[string(r.Key)], rows = true, rows+1
		}
		switch {
		case err != nil:
			return err
		case p.Next != "":
			cursor = "&page=" + p.Next
		case len(keys) != tableRows || rows != tableRows:
			return fmt.Errorf("%s has %d rows with %d keys", url, rows, len(keys))
		default:
			return nil
		}
	}
}

// readAtOnce lets each client request a page. None reads its response before all have one.
func (f *fixture) readAtOnce(url string, clients int) {
	var group errgroup.Group
	bodies := make([]io.ReadCloser, clients)
	for i := range bodies {
		group.Go(func() (err error) {
			bodies[i], err = open(url)
			return err
		})
	}
	require.NoError(f, group.Wait())
	for _, body := range bodies {
		p, err := decode(body)
		require.NoError(f, err)
		require.NotEmpty(f, p.Rows)
	}
}

func (f *fixture) sendRows() {
	var records []*kgo.Record
	for i := range tableRows {
		key := []byte(strconv.Itoa(i))
		records = append(records, &kgo.Record{Topic: in.Name, Key: key, Value: key})
	}
	kafkatest.Produce(f, f.addrs, records...)
}

// Each table has one task, so each instance forwards the queries for one of them.
func TestManyClientsEachGetAPage(t *testing.T) {
	f := newFixture(t, 1)
	f.sendRows()
	var urls []string
	for range 2 {
		address, err := port.ReserveAddress()
		require.NoError(t, err)
		job := f.start("tables", t.TempDir(), "-queries", address)
		defer f.requireWithinLimit(job)
		for _, route := range []string{"texts/rows?stale=0s", "numbers/rows?from=0"} {
			url := "http://" + address + "/stores/" + route
			job.Eventually(t, timeout, func() error { return listAll(url) })
			urls = append(urls, url)
		}
	}
	for _, url := range urls {
		f.readAtOnce(url, map[bool]int{true: 60, false: 200}[strings.Contains(url, "numbers")]) // a sorted page scans the whole table
	}
}
