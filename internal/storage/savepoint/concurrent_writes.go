package savepoint

import (
	"context"
	"io"

	"golang.org/x/sync/errgroup"
)

// A small file mostly waits for a sync or a request, so many are written at a time. A large one also needs an upload buffer.
const (
	maxFiles       = 12
	maxLargeFiles  = 3
	largeFileBytes = 256 << 10
)

// WriteEach calls write concurrently for the items, and returns the entries in their order. write calls WriteFile or CopyFile.
func WriteEach[T any](ctx context.Context, items []T, write func(context.Context, T) (File, error)) ([]File, error) {
	files := make([]File, len(items))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(maxFiles)
	for i, item := range items {
		g.Go(func() (err error) {
			if err := ctx.Err(); err != nil {
				return err
			}
			files[i], err = write(ctx, item)
			return err
		})
	}
	return files, g.Wait()
}

// putData stores a data file. Its size is not known in advance, so it waits for its turn when it becomes large.
func (s *Savepoint) putData(ctx context.Context, name string, write func(io.Writer) error) error {
	gate := &largeFileGate{slots: s.largeFiles}
	defer gate.release()
	return s.storage.Put(ctx, name, func(w io.Writer) error {
		gate.w = w
		return write(gate)
	})
}

// A largeFileGate is a writer that holds a slot once it has received more than largeFileBytes.
type largeFileGate struct {
	w     io.Writer
	slots chan struct{}
	size  int64
	holds bool
}

func (g *largeFileGate) Write(b []byte) (int, error) {
	g.size += int64(len(b))
	if g.size > largeFileBytes && !g.holds {
		g.slots <- struct{}{}
		g.holds = true
	}
	return g.w.Write(b)
}

func (g *largeFileGate) release() {
	if g.holds {
		<-g.slots
	}
}
