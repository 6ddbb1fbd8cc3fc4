package main

import (
	"bytes"
	"os"
	"runtime/pprof"
	"strconv"
	"time"

	"github.com/weirstream/weir/benchmarks/nexmark"
	"github.com/weirstream/weir/internal/runtime/hooks"
	"github.com/weirstream/weir/join"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// topology builds a workload with Weir's public DSL.
func topology(w childArgs) *stream.Topology {
	if q, ok := nexmark.Named(w.Workload); ok {
		return q.Topology(w.ID, w.In, w.Out)
	}
	top := stream.New(w.ID)
	in := top.Stream(stream.NewTopic(w.In, serde.Bytes, serde.Bytes))
	switch w.Workload {
	case "a":
		in.Map(flipped).To(stream.NewTopic(w.Out, serde.Bytes, serde.Bytes))
	case "b", onClose:
		size := windowMs * time.Millisecond
		counts := in.GroupByKey().
			Windowed(window.Hopping(size, size/time.Duration(w.Overlap)).Grace(graceMs * time.Millisecond)).
			Count("counts")
		var results stream.Stream[[]byte, int64]
		if w.Workload == onClose {
			results = counts.Final()
		} else {
			results = counts.Updates()
		}
		results.SelectKeyRecord(stream.WindowKey).To(stream.NewTopic(w.Out, serde.TimeWindowed(serde.Bytes, size), serde.Int64))
	case "c":
		in.SelectKey(func(v []byte) []byte { return v[:8] }).
			Repartition("by-user", stream.Partitions(partitions)).
			GroupByKey().
			Count("counts").
			Updates().
			To(stream.NewTopic(w.Out, serde.Bytes, serde.Int64))
	case "d":
		table := top.Table(stream.NewTopic(w.In2, serde.Bytes, serde.Bytes))
		in.LeftJoinTable(table, joinRow).To(stream.NewTopic(w.Out, serde.Bytes, serde.Bytes))
	case "e":
		right := top.Stream(stream.NewTopic(w.In2, serde.Bytes, serde.Bytes))
		in.Join("pairs", right, join.Within(windowMs*time.Millisecond).Grace(graceMs*time.Millisecond), paired).
			To(stream.NewTopic(w.Out, serde.Bytes, serde.Bytes))
	case "r":
		in.GroupByKey().Reduce("rows", concat).Updates().To(stream.NewTopic(w.Out, serde.Bytes, serde.Bytes))
	case "k":
		out := stream.NewTopic(w.Out, serde.Bytes, serde.Int64)
		in.GroupByKey().Count("counts").Updates().To(out)
		for i := range w.Stores - 1 { // these stores produce no output, but every table needs a consumer
			in.GroupByKey().Count("counts-" + strconv.Itoa(i)).Updates().Filter(func(int64) bool { return false }).To(out)
		}
	}
	return top
}

// paired returns l followed by the first eight bytes of r.
func paired(l, r []byte) []byte {
	v := make([]byte, 0, len(l)+8)
	return append(append(v, l...), r[:8]...)
}

// joinRow returns v followed by the first eight bytes of row, or v if row is nil.
func joinRow(v []byte, row *[]byte) []byte {
	if row == nil {
		return v
	}
	return paired(v, *row)
}

// concat returns v followed by more, without modifying v.
func concat(v, more []byte) []byte { return append(v[:len(v):len(v)], more...) }

// flipped returns a copy of v with its last byte changed.
func flipped(v []byte) []byte {
	v = bytes.Clone(v)
	v[len(v)-1] ^= 1
	return v
}

// heapProfile writes a heap profile to the named file, ignoring errors.
func heapProfile(name string) {
	if f, err := os.Create(name); err == nil {
		_ = pprof.WriteHeapProfile(f)
		_ = f.Close()
	}
}

// runWeir runs a workload through stream.Main, like a production job, until SIGTERM.
func runWeir(w childArgs) error {
	if w.Profile != "" {
		f, err := os.Create(w.Profile)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
		defer heapProfile(w.Profile + ".heap")
	}
	env := map[string]string{
		"WEIR_BROKERS": w.Brokers, "WEIR_STATE_DIR": w.Dir, "WEIR_WORKERS": strconv.Itoa(w.Workers), "WEIR_REPLICATION": "1",
		"WEIR_COMMIT_INTERVAL": w.Commit.String(), "WEIR_HTTP": w.HTTP,
	}
	if w.Memory > 0 {
		env["WEIR_MEMORY_LIMIT"] = strconv.FormatInt(w.Memory, 10)
	}
	for name, value := range env {
		if err := os.Setenv(name, value); err != nil {
			return err
		}
	}
	client, err := w.Client.options()
	if err != nil {
		return err
	}
	hooks.Main.Client = client
	os.Args = os.Args[:1]
	stream.Main(func() *stream.Topology { return topology(w) })
	return nil
}
