package eventstore

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"reflect"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/postgres/internal/dbaccess"
	"github.com/weirstream/weir/serde"
)

// snapshotCodec encodes states. A stored snapshot is used only if its format equals the codec's.
type snapshotCodec[S any] struct {
	serde.Serde[S]
	format string
}

func newSnapshotCodec[S any](s serde.Serde[S], version int) (*snapshotCodec[S], error) {
	if s == nil {
		plain, err := serde.Default[S]()
		if err != nil {
			return nil, fmt.Errorf("snapshots need an encoding of the state; change its type or set Aggregate.Snapshots: %w", err)
		}
		s = serde.Lossless(plain)
	}
	fields := sha256.New()
	describeType(fields, reflect.TypeFor[S](), map[reflect.Type]int{})
	return &snapshotCodec[S]{s, fmt.Sprintf("%d %s %.8x", version, serde.Describe(s), fields.Sum(nil))}, nil
}

// describeType writes the structure of t. Decoders leave a new or renamed field zero, whereas a replay would fill it in.
func describeType(w io.Writer, t reflect.Type, seen map[reflect.Type]int) {
	if n, ok := seen[t]; ok {
		fmt.Fprintf(w, "#%d;", n)
		return
	}
	seen[t] = len(seen)
	fmt.Fprintf(w, "%v(", t.Kind())
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.Fields() {
			fmt.Fprintf(w, "%s %q ", f.Name, f.Tag)
			describeType(w, f.Type, seen)
		}
	case reflect.Map:
		describeType(w, t.Key(), seen)
		describeType(w, t.Elem(), seen)
	case reflect.Array:
		fmt.Fprint(w, t.Len())
		describeType(w, t.Elem(), seen)
	case reflect.Pointer, reflect.Slice:
		describeType(w, t.Elem(), seen)
	}
	fmt.Fprint(w, ")")
}

// saveSnapshot caches the state at the locked aggregate's last version. It loads the state again, because the caller's
// functions may have modified their copy.
func (s *Store[S, E]) saveSnapshot(ctx context.Context, tx pgx.Tx, id ID, h head) error {
	loaded, err := s.load(ctx, tx, id, bounds{version: h.version})
	var state []byte
	if err == nil {
		state, err = s.snapshots.Append([]byte{}, loaded.state)
	} else if !dbaccess.IsDataError(err) && !isTemporary(err) {
		return err // from the database, so the transaction has failed
	}
	if err != nil { // the command is valid, and loads work without a snapshot
		slog.WarnContext(ctx, "cannot take a snapshot; the aggregate is loaded from its events instead",
			"aggregate", s.aggregate.Name, "id", id.String(), "error", err)
		return nil
	}
	_, err = tx.Exec(ctx, `INSERT INTO weir_snapshots (aggregate, tenant, key, version, format, state, recorded_at)
		VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (aggregate, tenant, key)
		DO UPDATE SET version = $4, format = $5, state = $6, recorded_at = $7`,
		s.aggregate.Name, id.Tenant, id.Key, h.version, s.snapshots.format, state, h.time)
	return err
}
