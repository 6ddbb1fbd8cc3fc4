package dev

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/cmd/streamrun/internal/fileimport"
	"github.com/weirstream/weir/examples/wordcount"
	"github.com/weirstream/weir/stream"
)

// wordcountJob displays the results of the wordcount example: each updated count, then the most frequent words.
type wordcountJob struct {
	out    io.Writer
	data   string
	lines  []string
	counts map[string]int64
}

func newWordcountJob(ctx context.Context, o *options, out io.Writer) (*wordcountJob, error) {
	text := wordcount.Speech
	if o.data != "" {
		var err error
		if text, err = fileimport.Text(ctx, o.data); err != nil {
			return nil, fmt.Errorf("--data: %w", err)
		}
	}
	j := &wordcountJob{out: out, data: cmp.Or(o.data, "speech"), counts: map[string]int64{}}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			j.lines = append(j.lines, line)
		}
	}
	return j, nil
}

func (j *wordcountJob) name() string               { return "wordcount" }
func (j *wordcountJob) describe() string           { return "wordcount: counts the words of a text" }
func (j *wordcountJob) hasWindows() bool           { return false }
func (j *wordcountJob) topology() *stream.Topology { return wordcount.Topology() }
func (j *wordcountJob) topics() []string {
	return []string{wordcount.Lines.Name, wordcount.Counts.Name}
}

func (j *wordcountJob) records(partitions int32) ([]*kgo.Record, string, error) {
	records := make([]*kgo.Record, len(j.lines))
	for i, line := range j.lines {
		records[i] = &kgo.Record{
			Topic: wordcount.Lines.Name, Partition: int32(i) % partitions, Value: []byte(line), Timestamp: time.UnixMilli(int64(i)),
		}
	}
	return records, j.data, nil
}

func (j *wordcountJob) show(r *kgo.Record) error {
	n, err := wordcount.Counts.Value.Decode(r.Value)
	if err != nil {
		return err
	}
	fmt.Fprintf(j.out, "%6d  %s\n", n, r.Key)
	j.counts[string(r.Key)] = n
	return nil
}

func (j *wordcountJob) summarize(w io.Writer, ended bool) error {
	words := slices.SortedFunc(maps.Keys(j.counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(j.counts[b], j.counts[a]), cmp.Compare(a, b))
	})
	fmt.Fprintln(w, "\nMost frequent words")
	for _, word := range words[:min(10, len(words))] {
		fmt.Fprintf(w, "%6d  %s\n", j.counts[word], word)
	}
	if !ended {
		return nil
	}
	want := map[string]int64{}
	for _, line := range j.lines {
		for word := range strings.FieldsSeq(line) {
			want[strings.ToLower(word)]++
		}
	}
	if !maps.Equal(want, j.counts) {
		return fmt.Errorf("word counts differ from a batch computation: expected %d distinct words, got %d; if this recurs "+
			"without --state-dir and --brokers, report it as a bug in Weir", len(want), len(j.counts))
	}
	fmt.Fprintf(w, "\n%d lines, %d distinct words: matches a batch computation\n", len(j.lines), len(want))
	return nil
}
