package savepoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
)

// Savepoint is a savepoint that is being written or has been opened.
type Savepoint struct {
	Location string    // directory or URL, as Open accepts it
	Manifest *Manifest // nil until Commit

	storage Storage

	largeFiles chan struct{} // semaphore of putData
}

// Create starts a savepoint with the given ID under dest, a directory or URL. It becomes valid when Commit returns.
func Create(dest, id string) (*Savepoint, error) {
	if _, err := OpenStorage(dest); err != nil {
		return nil, err
	}
	location := join(dest, id)
	storage, err := OpenStorage(location)
	return &Savepoint{Location: location, storage: storage, largeFiles: make(chan struct{}, maxLargeFiles)}, err
}

// CheckWritable returns an error if files cannot be stored, so that this is known before the state is copied.
func (s *Savepoint) CheckWritable(ctx context.Context) error {
	const probe = "probe"
	if err := s.storage.Put(ctx, probe, func(io.Writer) error { return nil }); err != nil {
		return fmt.Errorf("cannot write to %s: %w", s.Location, err)
	}
	_ = s.storage.Delete(ctx, probe) // credentials that may only write are sufficient
	return nil
}

// Commit sorts the manifest's lists and writes it. All data files must have been written.
func (s *Savepoint) Commit(ctx context.Context, m *Manifest) error {
	slices.SortFunc(m.Topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(m.Offsets, func(a, b Offset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	slices.SortFunc(m.Files, func(a, b File) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	text, err := encodeManifest(m)
	if err == nil {
		err = s.storage.Put(ctx, ManifestName, func(w io.Writer) error {
			_, err := w.Write(text)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("savepoint %s: cannot write %s: %w", s.Location, ManifestName, err)
	}
	s.Manifest = m
	return nil
}

// Open reads and validates the manifest of the savepoint at location. It does not read the data files; see Verify.
func Open(ctx context.Context, location string) (*Savepoint, error) {
	storage, err := OpenStorage(location)
	if err != nil {
		return nil, err
	}
	s := &Savepoint{Location: location, storage: storage, largeFiles: make(chan struct{}, maxLargeFiles)}
	file, err := storage.Open(ctx, ManifestName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, s.explainMissingManifest(ctx)
	} else if err != nil {
		return nil, fmt.Errorf("savepoint %s: cannot open %s: %w", location, ManifestName, err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxManifestBytes+1))
	if err != nil {
		return nil, fmt.Errorf("savepoint %s: cannot read %s: %w", location, ManifestName, err)
	}
	if s.Manifest, err = decodeManifest(text); errors.Is(err, ErrNewer) {
		return nil, fmt.Errorf("savepoint %s was %w", location, err)
	} else if err != nil {
		return nil, fmt.Errorf("savepoint %s is %w; use another copy or another savepoint", location, err)
	}
	return s, nil
}

func (s *Savepoint) explainMissingManifest(ctx context.Context) error {
	names, err := s.storage.List(ctx)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("savepoint %s has no %s, and its files cannot be listed: %w", s.Location, ManifestName, err)
	case slices.ContainsFunc(names, idPattern.MatchString):
		return fmt.Errorf("%s contains savepoints but is not one; choose one with streamrun savepoint list", s.Location)
	case len(names) == 0 && err != nil:
		return fmt.Errorf("savepoint %s: %w", s.Location, fs.ErrNotExist)
	}
	return fmt.Errorf("savepoint %s is %w: it has no %s; it is still being written, or savepoint take was interrupted; "+
		"wait for that command if it still runs, or else use another savepoint", s.Location, ErrIncomplete, ManifestName)
}

// Verify reads all data files, and checks their checksums, sizes and encoding. It calls progress, if not nil, after each file.
func (s *Savepoint) Verify(ctx context.Context, progress func(File)) error {
	for _, f := range slices.Concat(s.Manifest.Files, s.Manifest.Corrections(), s.Manifest.Replacements()) {
		if err := s.Read(ctx, f, func(Record) error { return nil }); err != nil {
			return err
		}
		if progress != nil {
			progress(f)
		}
	}
	return nil
}

// Delete removes the savepoint. The manifest goes first, so that an interrupted deletion leaves an incomplete savepoint.
func (s *Savepoint) Delete(ctx context.Context) error {
	err := s.storage.Delete(ctx, ManifestName)
	if err == nil {
		err = s.storage.DeleteAll(ctx)
	}
	if err != nil {
		return fmt.Errorf("cannot delete savepoint %s: %w", s.Location, err)
	}
	return nil
}
