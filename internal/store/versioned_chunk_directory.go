package store

import (
	"slices"
	"sort"

	"github.com/weirstream/weir/internal/data/subkey"
)

// A chunkDirectory lists the chunks of one history, so that lookups and writes need not follow the links. It is derived
// from them, and kept only in memory.
type chunkDirectory struct {
	chunks  []chunkEntry // oldest first
	highest uint32       // no link has a greater ID
}

// chunkDirectories holds the directories of one store.
type chunkDirectories struct {
	directories      map[string]*chunkDirectory // by key
	directoryEntries int
}

type chunkEntry struct {
	id    uint32
	first int64 // timestamp of the chunk's first version; the oldest chunk may have gained earlier ones
}

// The directories of a store are limited to maxDirectoryEntries, of 16 bytes each, or else to a single directory. A
// directory itself counts as directoryOverhead entries.
const (
	maxDirectoryEntries = 256 << 10
	directoryOverhead   = 8
)

// directory returns the directory of a history that has chunks.
func (s *Versioned[V]) directory(head *Row[[]Version[V]]) (*chunkDirectory, error) {
	newest := linkOf(head.Value).older
	if d := s.directories[head.key]; d != nil && len(d.chunks) > 0 && d.chunks[len(d.chunks)-1].id == newest {
		return d, nil
	}
	d := &chunkDirectory{}
	var cycle cycleCheck
	for id := newest; id != 0; {
		if cycle.repeats(id) {
			return nil, s.wb.part.fail("read a version history", errChunkCycle)
		}
		d.highest = max(d.highest, id)
		versions, err := s.peek(subkey.New(head.key, "", id))
		if err != nil {
			return nil, err
		}
		if len(versions) == 0 {
			break
		}
		d.chunks, id = append(d.chunks, chunkEntry{id, versions[0].Time}), linkOf(versions).older
	}
	slices.Reverse(d.chunks)
	s.dropDirectory(head.key)
	if s.directories == nil || s.directoryEntries > maxDirectoryEntries {
		s.directories, s.directoryEntries = map[string]*chunkDirectory{}, 0
	}
	s.directories[head.key] = d
	s.directoryEntries += directoryOverhead + len(d.chunks)
	return d, nil
}

func (s *Versioned[V]) dropDirectory(key string) {
	if d := s.directories[key]; d != nil {
		s.directoryEntries -= directoryOverhead + len(d.chunks)
		delete(s.directories, key)
	}
}

// replaceEntries replaces d.chunks[from:to].
func (s *Versioned[V]) replaceEntries(d *chunkDirectory, from, to int, with ...chunkEntry) {
	s.directoryEntries += len(with) - (to - from)
	if from == 0 && len(with) == 0 {
		d.chunks = d.chunks[to:]
	} else {
		d.chunks = slices.Replace(d.chunks, from, to, with...)
	}
}

// peek returns the versions in a row without adding the row to the cache.
func (s *Versioned[V]) peek(key []byte) (versions []Version[V], err error) {
	if r := s.kv.rows[string(key)]; r != nil {
		return typedRow[[]Version[V]](r).Value, nil
	}
	_, err = s.wb.part.get(string(key), func(encoded []byte) error {
		r, err := typedResult[[]Version[V]](s.wb.load(string(key), encoded))
		if err == nil {
			versions = r.Value
		}
		return err
	})
	return versions, err
}

// seek returns the newest row of a history whose first version is not after ms, or else the oldest row.
func (s *Versioned[V]) seek(head *Row[[]Version[V]], ms int64) (*Row[[]Version[V]], error) {
	if linkOf(head.Value).older == 0 || head.Value[0].Time <= ms {
		return head, nil
	}
	d, err := s.directory(head)
	if err != nil || len(d.chunks) == 0 {
		return head, err
	}
	after := sort.Search(len(d.chunks), func(i int) bool { return d.chunks[i].first > ms })
	r, err := s.Get(subkey.New(head.key, "", d.chunks[max(after-1, 0)].id))
	if r == nil {
		return head, err
	}
	return r, nil
}

// versionsUpTo returns the number of versions whose timestamps are not after ms.
func versionsUpTo[V any](h []Version[V], ms int64) int {
	if len(h) == 0 || h[len(h)-1].Time <= ms {
		return len(h)
	}
	return sort.Search(len(h), func(i int) bool { return h[i].Time > ms })
}
