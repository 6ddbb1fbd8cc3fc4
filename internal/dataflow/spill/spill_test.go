package spill

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/tier"
)

func newPool(t testing.TB, limit int64) *Pool {
	p := NewPool(t.TempDir(), limit)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	return p
}

func fileSize(t *testing.T, p *Pool) int64 {
	info, err := p.file.file.(*os.File).Stat()
	require.NoError(t, err)
	return info.Size()
}

func TestQueuesEqualSlices(t *testing.T) {
	seed := tier.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	noise := make([]byte, 4*pageSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	for _, limit := range []int64{0, 2000, 200_000} {
		p := newPool(t, limit)
		queues := []*Queue{p.NewQueue(), p.NewQueue(), p.NewQueue(), p.NewQueue()}
		model := make([][][]byte, len(queues))
		var peeked, expected [][]byte
		for step := range 12_000 {
			i := r.IntN(len(queues))
			q, pushes := queues[i], 500-step/1500%2*350
			switch op := r.IntN(1000); {
			case op == 0:
				q.Clear()
				model[i] = nil
			case op < pushes || q.Len() == 0:
				size := r.IntN(200)
				if r.IntN(40) == 0 {
					size = []int{0, pageSize - headerSize, r.IntN(3 * pageSize)}[r.IntN(3)]
				}
				entry := noise[r.IntN(pageSize):][:size]
				require.NoError(t, q.Push(entry))
				model[i] = append(model[i], entry)
			case op%2 == 0:
				entry, err := q.Peek()
				require.NoError(t, err)
				peeked, expected = append(peeked, entry), append(expected, model[i][0])
			default:
				q.Pop()
				model[i] = model[i][1:]
			}
			require.Equal(t, len(model[i]), q.Len())
			require.LessOrEqual(t, p.Bytes(), max(limit, 3*pageSize+headerSize+bufferOverhead))
		}
		for i := range peeked {
			require.True(t, bytes.Equal(expected[i], peeked[i]), "peek %d at the limit %d", i, limit)
		}
		for _, q := range queues {
			q.Clear()
		}
		require.Equal(t, []int64{0, 0, 0, 0}, []int64{p.Bytes(), p.Spilled(), fileSize(t, p), int64(p.nonEmpty)})
	}
}

// sparseFile keeps the start of each page in memory. It spares the disk a block for each of very many queues.
type sparseFile struct {
	File
	pages [][64]byte
}

func (f *sparseFile) WriteAt(b []byte, at int64) (int, error) {
	return copy(f.pages[at/pageSize][at%pageSize:], b), nil
}

func (f *sparseFile) ReadAt(b []byte, at int64) (int, error) {
	return copy(b, f.pages[at/pageSize][at%pageSize:]), nil
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestManyQueuesStayWithinTheLimit(t *testing.T) {
	const limit = 2 << 20
	p, queues := newPool(t, limit), make([]*Queue, 100_000)
	pages := make([][64]byte, len(queues))
	p.WrapFile(func(f File) File { return &sparseFile{f, pages} })
	for i := range queues {
		queues[i] = p.NewQueue()
	}
	allowed := liveHeap() + limit + 5*int64(len(queues)) // with the page table
	entry := make([]byte, 24)
	for i := range 2 * len(queues) {
		binary.BigEndian.PutUint64(entry, uint64(i))
		if err := queues[i%len(queues)].Push(entry); err != nil || p.Bytes() > limit {
			t.Fatal(i, err, p.Bytes())
		}
	}
	require.Less(t, liveHeap(), allowed)
	for i := range 2 * len(queues) {
		q := queues[i%len(queues)]
		if got, err := q.Peek(); err != nil || binary.BigEndian.Uint64(got) != uint64(i) || p.Bytes() > limit {
			t.Fatal(i, got, err, p.Bytes())
		}
		q.Pop()
	}
}

func TestFileIsReusedTruncatedAndNameless(t *testing.T) {
	p := newPool(t, 64<<10)
	q := p.NewQueue()
	for range 10_000 {
		require.NoError(t, q.Push(make([]byte, 1000)))
		if q.Len() > 500 {
			_, err := q.Peek()
			require.NoError(t, err)
			q.Pop()
		}
	}
	require.Greater(t, p.SpilledTotal(), int64(9_000_000))
	require.Less(t, fileSize(t, p), int64(600_000))
	names, err := os.ReadDir(p.file.dir)
	require.NoError(t, err)
	require.Empty(t, names)
	for q.Len() > 0 {
		q.Pop()
	}
	require.Zero(t, fileSize(t, p))
}

func TestPoolWithoutDirectoryHasNoLimit(t *testing.T) {
	p := NewPool("", 1)
	q := p.NewQueue()
	for range 100 {
		require.NoError(t, q.Push(make([]byte, 1000)))
	}
	require.Zero(t, p.SpilledTotal())
}

func TestPoolWithoutWritableDirectoryIsFullUntilItsQueuesAreEmptied(t *testing.T) {
	p := NewPool(filepath.Join(t.TempDir(), "missing"), 10_000)
	require.ErrorIs(t, p.ProbeFile(), os.ErrNotExist)
	queues := make([]*Queue, 100)
	for i := range queues {
		queues[i] = p.NewQueue()
		require.NoError(t, queues[i].Push(make([]byte, 100)))
	}
	require.True(t, p.IsFull())
	for _, q := range queues {
		q.Pop()
	}
	require.False(t, p.IsFull())
}

// The number of open files must not depend on the number of partitions.
func TestAllQueuesShareOneFile(t *testing.T) {
	p, files := newPool(t, 0), 0
	p.WrapFile(func(f File) File {
		files++
		return f
	})
	for range 1024 {
		require.NoError(t, p.NewQueue().Push([]byte("entry")))
	}
	require.Greater(t, p.Spilled(), int64(1000*headerSize))
	require.Equal(t, 1, files)
}

type fullDisk struct{ File }

func (fullDisk) WriteAt([]byte, int64) (int, error) { return 0, syscall.ENOSPC }

func TestFullDiskFailsPushWithRemedy(t *testing.T) {
	p := newPool(t, 150)
	p.WrapFile(func(f File) File { return fullDisk{f} })
	q := p.NewQueue()
	require.NoError(t, q.Push(make([]byte, 50)))
	err := q.Push(make([]byte, 50))
	require.ErrorIs(t, err, syscall.ENOSPC)
	require.ErrorContains(t, err, "the disk is full: free some space")
	require.ErrorContains(t, err, p.file.dir)
	require.Equal(t, 1, q.Len())
}

func TestLostWriteIsDetected(t *testing.T) {
	for _, fill := range []byte{0, 0xff} {
		p := newPool(t, 0)
		q := p.NewQueue()
		require.NoError(t, q.Push([]byte("first")))
		require.NoError(t, q.Push([]byte("second")))
		_, err := p.file.file.WriteAt(bytes.Repeat([]byte{fill}, headerSize), 0)
		require.NoError(t, err)
		_, err = q.Peek()
		require.ErrorIs(t, err, errCorrupt)
	}
}

func TestShortQueueRarelyAllocates(t *testing.T) {
	q, entry := newPool(t, 1<<20).NewQueue(), make([]byte, 100)
	require.Less(t, testing.AllocsPerRun(5, func() {
		for range 1000 {
			_ = q.Push(entry)
			_, _ = q.Peek()
			q.Pop()
		}
	}), 60.0)
}
