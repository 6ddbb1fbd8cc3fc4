package savepoint

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/internal/kafka/topicname"
)

// Zstandard window sizes. The reader's limit bounds its memory.
const (
	writeWindow   = 1 << 20
	maxReadWindow = 8 << 20
)

// cancelCheckRecords is the number of records between checks of the context.
const cancelCheckRecords = 1024

// compressors holds idle *zstd.Encoder values. Each allocates megabytes, which costs more than the data of a small partition.
var compressors sync.Pool

func getCompressor() (*zstd.Encoder, error) {
	if c, ok := compressors.Get().(*zstd.Encoder); ok {
		return c, nil
	}
	return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithZeroFrames(true),
		zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(writeWindow), zstd.WithEncoderCRC(false))
}

// WriteFile writes the data file of a partition. fill calls add for each record; add does not retain the record's slices. The caller
// adds the returned entry to Manifest.Files. Files may be written concurrently.
func (s *Savepoint) WriteFile(ctx context.Context, topic string, partition int32, fill func(add func(Record) error) error) (File, error) {
	f := File{Topic: topic, Partition: partition}
	if !topicname.IsValid(topic) {
		return f, fmt.Errorf("invalid topic name %.80q", topic)
	}
	err := s.putData(ctx, f.Name(), func(w io.Writer) error {
		digest := newDigest()
		compressor, err := getCompressor()
		if err != nil {
			return err
		}
		defer compressors.Put(compressor)
		compressor.Reset(io.MultiWriter(w, digest))
		e := NewEncoder(compressor)
		err = fill(func(r Record) error {
			if e.records%cancelCheckRecords == 0 && ctx.Err() != nil {
				return ctx.Err()
			}
			return e.Encode(r)
		})
		if err != nil {
			return err
		}
		if err := e.Flush(); err != nil {
			return err
		}
		err = compressor.Close()
		f.Records, f.RawBytes, f.Bytes, f.SHA256 = e.records, e.bytes, digest.size, digest.String()
		return err
	})
	if err != nil {
		return f, fmt.Errorf("savepoint %s: cannot write %s: %w", s.Location, f.Name(), err)
	}
	return f, nil
}

// Read calls visit for each record of a data file, and returns the first error of visit unchanged. A record's slices are valid only
// during the call. Files may be read concurrently.
//
// The checksum is known only at the end, so visit must have no lasting effect unless Verify has succeeded.
func (s *Savepoint) Read(ctx context.Context, f File, visit func(Record) error) error {
	file, err := s.storage.Open(ctx, f.Name())
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("savepoint %s is %w: %s is missing; use another savepoint", s.Location, ErrIncomplete, f.Name())
	} else if err != nil {
		return fmt.Errorf("savepoint %s: cannot open %s: %w", s.Location, f.Name(), err)
	}
	defer file.Close()
	source, digest := &errorTracker{r: file}, newDigest()
	compressed := io.TeeReader(io.LimitReader(source, f.Bytes+1), digest)
	var stopped error
	err = decodeFile(ctx, compressed, f, func(r Record) bool {
		stopped = visit(r)
		return stopped == nil
	})
	if stopped != nil {
		return stopped
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	_, _ = io.Copy(io.Discard, compressed) // size and checksum explain a decoding error best; source records a failure
	switch {
	case source.err != nil:
		return fmt.Errorf("savepoint %s: cannot read %s: %w", s.Location, f.Name(), source.err)
	case digest.size < f.Bytes:
		err = fmt.Errorf("the file is truncated to %d of %d bytes", digest.size, f.Bytes)
	case digest.size > f.Bytes:
		err = fmt.Errorf("the file is longer than the %d bytes in the manifest", f.Bytes)
	case digest.String() != f.SHA256:
		err = errors.New("checksum mismatch")
	case err == nil:
		return nil
	}
	return fmt.Errorf("savepoint %s is %w: %s: %w; use another copy or another savepoint", s.Location, ErrCorrupt, f.Name(), err)
}

// decodeFile decompresses no more than the manifest announces, and calls visit until it returns false.
func decodeFile(ctx context.Context, compressed io.Reader, f File, visit func(Record) bool) error {
	decompressor, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxReadWindow),
		zstd.WithDecoderMaxMemory(maxReadWindow))
	if err != nil {
		return err
	}
	defer decompressor.Close()
	raw := &io.LimitedReader{R: decompressor, N: f.RawBytes + 1} // the extra byte reveals surplus data
	d := NewDecoder(raw)
	for n := int64(0); n%cancelCheckRecords != 0 || ctx.Err() == nil; n++ {
		r, err := d.Decode()
		switch {
		case err == io.EOF && n == f.Records && raw.N == 1:
			return nil
		case err == io.EOF, err == nil && n == f.Records:
			return fmt.Errorf("the content differs from the %d records and %d bytes in the manifest", f.Records, f.RawBytes)
		case err != nil:
			return fmt.Errorf("record %d: %w", n+1, err)
		case !visit(r):
			return nil
		}
	}
	return ctx.Err()
}

// digest computes the size and SHA-256 checksum of what is written to it.
type digest struct {
	hash hash.Hash
	size int64
}

func newDigest() *digest { return &digest{hash: sha256.New()} }

func (d *digest) Write(b []byte) (int, error) {
	d.size += int64(len(b))
	return d.hash.Write(b)
}

func (d *digest) String() string { return hex.EncodeToString(d.hash.Sum(nil)) }

// errorTracker remembers a failure of the storage, so that it is not reported as corruption.
type errorTracker struct {
	r   io.Reader
	err error
}

func (t *errorTracker) Read(b []byte) (int, error) {
	if t.err != nil {
		return 0, t.err
	}
	n, err := t.r.Read(b)
	if err != io.EOF {
		t.err = err
	}
	return n, err
}
