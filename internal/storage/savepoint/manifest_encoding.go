package savepoint

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"

	"github.com/weirstream/weir/internal/kafka/topicname"
	"github.com/weirstream/weir/internal/storage/inventory"
)

// ManifestName is the name of the manifest within a savepoint.
const ManifestName = "manifest.json"

// Limits of a manifest, which bound the memory for decoding it. They allow about 30,000 partitions.
const (
	maxManifestBytes  = 32 << 20
	maxManifestValues = 1 << 20
)

// Errors that classify a savepoint which cannot be used.
var (
	ErrIncomplete = errors.New("incomplete")
	ErrCorrupt    = errors.New("corrupt")
	ErrNewer      = errors.New("written by a newer version of Weir")
)

// envelope is the content of manifest.json. The checksum detects changes that leave the JSON valid, such as another digit in an offset.
type envelope struct {
	Format    int             `json:"format"`
	SHA256    string          `json:"sha256"` // of Savepoint without white space between tokens
	Savepoint json.RawMessage `json:"savepoint"`
}

func encodeManifest(m *Manifest) ([]byte, error) {
	body, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(envelope{m.format(), checksum(body), body}, "", "  ")
	if err != nil {
		return nil, err
	}
	text = append(text, '\n')
	// A savepoint that cannot be read must fail now, not when it is needed.
	if _, err := decodeManifest(text); err != nil {
		return nil, fmt.Errorf("the manifest would be unreadable: %w", err)
	}
	return text, nil
}

func checksum(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func decodeManifest(text []byte) (*Manifest, error) {
	corrupt := func(err error) error { return fmt.Errorf("%w: %s: %w", ErrCorrupt, ManifestName, err) }
	if len(text) > maxManifestBytes || bytes.Count(text, []byte(",")) > maxManifestValues {
		return nil, corrupt(fmt.Errorf("the file exceeds the limit of %d MiB or %d values", maxManifestBytes>>20, maxManifestValues))
	}
	var e envelope
	err := json.Unmarshal(text, &e)
	switch {
	case e.Format > correctionsFormat: // before err: a newer format may give the other fields other types
		return nil, fmt.Errorf("%w (format %d; this version reads up to %d); upgrade Weir", ErrNewer, e.Format, correctionsFormat)
	case err != nil:
		return nil, corrupt(err)
	case e.Format < 1 || len(e.Savepoint) == 0:
		return nil, corrupt(errors.New("the file is not a savepoint manifest"))
	}
	var body bytes.Buffer
	if err := json.Compact(&body, e.Savepoint); err != nil {
		return nil, corrupt(err)
	}
	if checksum(body.Bytes()) != e.SHA256 {
		return nil, corrupt(errors.New("checksum mismatch; the file was changed after it was written"))
	}
	var m Manifest
	if err := json.Unmarshal(body.Bytes(), &m); err != nil {
		return nil, corrupt(err)
	}
	if e.Format != m.format() {
		return nil, corrupt(fmt.Errorf("the content is not that of format %d", e.Format))
	}
	if err := m.validate(); err != nil {
		return nil, corrupt(err)
	}
	return &m, nil
}

var (
	sha256Pattern = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// validate checks the invariants that readers rely on.
func (m *Manifest) validate() error {
	switch {
	case !idPattern.MatchString(m.ID):
		return fmt.Errorf("invalid savepoint ID %.80q", m.ID)
	case !topicname.IsValid(m.App):
		return fmt.Errorf("invalid application ID %.80q", m.App)
	case m.Inventory == nil:
		return errors.New("the inventory is missing")
	}
	topics := make(map[string]Topic, len(m.Topics))
	for _, t := range m.Topics {
		_, duplicate := topics[t.Name]
		switch {
		case !topicname.IsValid(t.Name):
			return fmt.Errorf("invalid topic name %.80q", t.Name)
		case duplicate:
			return fmt.Errorf("topic %s is listed twice", t.Name)
		case len(t.Ends) == 0:
			return fmt.Errorf("topic %s has no partitions", t.Name)
		case t.Role != m.Inventory.Topics[t.Name].Role:
			return fmt.Errorf("topic %s has role %.40q, which differs from its role in the inventory", t.Name, t.Role)
		}
		topics[t.Name] = t
	}
	if m.Inventory.Topics == nil {
		m.Inventory.Topics = map[string]inventory.Topic{}
	}
	return cmp.Or(m.validateOffsets(topics), m.validateFiles(topics))
}

func (m *Manifest) validateOffsets(topics map[string]Topic) error {
	for i, o := range m.Offsets {
		if o.Partition < 0 || o.Partition >= topics[o.Topic].Partitions() || o.Offset < -1 {
			return fmt.Errorf("invalid offset %d for topic %.80q, partition %d", o.Offset, o.Topic, o.Partition)
		}
		if i > 0 && cmp.Or(cmp.Compare(m.Offsets[i-1].Topic, o.Topic), cmp.Compare(m.Offsets[i-1].Partition, o.Partition)) >= 0 {
			return fmt.Errorf("the offset of topic %s, partition %d is repeated or out of order", o.Topic, o.Partition)
		}
		if _, err := o.Meta(); err != nil {
			return fmt.Errorf("topic %s, partition %d: %w", o.Topic, o.Partition, err)
		}
	}
	return nil
}

// validateFiles checks that each partition of each internal topic has exactly one file, in partition order.
func (m *Manifest) validateFiles(topics map[string]Topic) error {
	for _, f := range m.Corrections() {
		if t, ok := topics[f.Topic]; !ok || t.Role != "" {
			return fmt.Errorf("a file of corrections belongs to %.80q, which is not a sink topic of the savepoint", f.Topic)
		}
	}
	for _, f := range m.Replacements() {
		if !topicname.IsValid(f.Topic) {
			return fmt.Errorf("a file with the rows of a database sink has the invalid name %.80q", f.Topic)
		}
	}
	count := map[string]int32{}
	for _, f := range m.Files {
		switch {
		case topics[f.Topic].Role == "":
			return fmt.Errorf("a data file belongs to %.80q, which is not an internal topic of the savepoint", f.Topic)
		case f.Partition != count[f.Topic]:
			return fmt.Errorf("topic %s: expected the data file of partition %d, found partition %d", f.Topic, count[f.Topic], f.Partition)
		case min(f.From, f.Records, f.Closed, f.RawBytes, f.Bytes) < 0 || !sha256Pattern.MatchString(f.SHA256):
			return fmt.Errorf("%s has an invalid size or checksum", f.Name())
		}
		count[f.Topic]++
	}
	for _, t := range m.Topics {
		if t.Role != "" && !m.IsInPlace(t.Name) && count[t.Name] != t.Partitions() {
			return fmt.Errorf("topic %s has %d partitions but %d data files", t.Name, t.Partitions(), count[t.Name])
		}
	}
	return nil
}
