package stalekeys

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"slices"
)

const (
	keyFiles      = 64
	keyFilePrefix = "weir-keys-"
	keyFileBuffer = 16 << 10
)

// A keySet holds any number of keys in limited memory. Beyond the limit, it distributes all additions and removals over temporary files
// by the hash of the key. Each file then describes a smaller set.
type keySet struct {
	dir   string // for the files; the system's temporary directory if this is empty or unusable
	limit int
	keys  map[string]struct{}
	size  int

	files []keyFile // nil while the keys are in memory
	seed  maphash.Seed
}

// A keyFile has for each entry a uvarint, which is twice the length of the key plus 1 for an addition, and then the key.
type keyFile struct {
	*os.File
	writer *bufio.Writer
}

func newKeySet(dir string, limit int) *keySet {
	return &keySet{dir: dir, limit: limit, keys: map[string]struct{}{}}
}

// set adds or removes a key.
func (s *keySet) set(key []byte, isMember bool) error {
	if s.files != nil {
		return s.append(key, isMember)
	}
	switch _, wasMember := s.keys[string(key)]; {
	case isMember && !wasMember:
		s.keys[string(key)] = struct{}{}
		s.size += len(key) + KeyOverhead
	case wasMember && !isMember:
		delete(s.keys, string(key))
		s.size -= len(key) + KeyOverhead
	}
	if s.size > s.limit && len(s.keys) > 1 {
		return s.moveToFiles()
	}
	return nil
}

func (s *keySet) moveToFiles() error {
	s.seed = maphash.MakeSeed()
	for range keyFiles {
		file, err := os.CreateTemp(s.dir, keyFilePrefix)
		if err != nil && s.dir != "" {
			file, err = os.CreateTemp("", keyFilePrefix)
		}
		if err != nil {
			return keyFileError(err)
		}
		s.files = append(s.files, keyFile{file, bufio.NewWriterSize(file, keyFileBuffer)})
		if err := os.Remove(file.Name()); err != nil { // so that a crash leaves nothing behind
			return keyFileError(err)
		}
	}
	for key := range s.keys {
		if err := s.append([]byte(key), true); err != nil {
			return err
		}
	}
	s.keys = nil
	return nil
}

func (s *keySet) append(key []byte, isMember bool) error {
	w, head := s.files[maphash.Bytes(s.seed, key)%keyFiles].writer, uint64(len(key))<<1
	if isMember {
		head |= 1
	}
	_, err := w.Write(append(binary.AppendUvarint(w.AvailableBuffer(), head), key...))
	return keyFileError(err)
}

// each calls visit for each key. The set can only be closed afterwards.
func (s *keySet) each(ctx context.Context, visit func(key string) error) error {
	keys := make([]string, 0, len(s.keys))
	for key := range s.keys {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	for _, key := range keys {
		if err := visit(key); err != nil {
			return err
		}
	}
	for _, file := range s.files {
		if err := s.eachIn(ctx, file, visit); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (s *keySet) eachIn(ctx context.Context, file keyFile, visit func(key string) error) error {
	part := newKeySet(s.dir, s.limit)
	defer part.close()
	if err := file.writer.Flush(); err != nil {
		return keyFileError(err)
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return keyFileError(err)
	}
	var key []byte
	for r := bufio.NewReaderSize(file, keyFileBuffer); ctx.Err() == nil; {
		head, err := binary.ReadUvarint(r)
		if err == io.EOF {
			return part.each(ctx, visit)
		}
		if err == nil {
			key = slices.Grow(key[:0], int(head>>1))[:head>>1]
			_, err = io.ReadFull(r, key)
		}
		if err != nil {
			return keyFileError(err)
		}
		if err := part.set(key, head&1 == 1); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (s *keySet) close() {
	for _, file := range s.files {
		_ = file.Close() // its content is no longer needed
	}
}

func keyFileError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("its keys need temporary files: %w; set TMPDIR to a writable directory with room for them", err)
}
