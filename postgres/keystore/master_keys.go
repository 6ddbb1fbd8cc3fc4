package keystore

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/data/remedy"
)

const (
	masterKeySize = 32
	rewrapBatch   = 500 // rows that one transaction of Rewrap locks
)

type masterKey struct {
	id   string // public
	aead cipher.AEAD
}

func newMasterKey(secret []byte) (m masterKey, err error) {
	if len(secret) != masterKeySize {
		return m, fmt.Errorf("a master key has %d bytes, but needs %d random ones; if it is hex or base64 text, decode it",
			len(secret), masterKeySize)
	}
	if [masterKeySize]byte(secret) == [masterKeySize]byte{} {
		return m, errors.New("a master key consists of zeros; it must be random")
	}
	derived, err := hkdf.Expand(sha256.New, secret, "weir keystore master key", masterKeySize+8)
	if err != nil {
		return m, err
	}
	block, err := aes.NewCipher(derived[:masterKeySize])
	if err != nil {
		return m, err
	}
	m.id = hex.EncodeToString(derived[masterKeySize:])
	m.aead, err = cipher.NewGCMWithRandomNonce(block)
	return m, err
}

// associatedData ties a wrapped key to its row, so that it is useless in another.
func (r row) associatedData() []byte { return slices.Concat(r.subject[:], r.id[:]) }

// wrap returns r with the key encrypted by the current master key.
func (s *Store) wrap(r row, key []byte) row {
	r.master, r.wrapped = s.masters[0].id, s.masters[0].aead.Seal(nil, nil, key, r.associatedData())
	return r
}

func (s *Store) unwrap(r row) ([]byte, error) {
	i := slices.IndexFunc(s.masters, func(m masterKey) bool { return m.id == r.master })
	if i < 0 {
		return nil, fmt.Errorf("key %s is encrypted with master key %.32s, but this process uses %s"+remedy.List(
			"if this process has the wrong master key, pass the right one to keystore.New",
			"if you are rotating the master key, add the other with OtherMasterKeys",
		), r.id, r.master, s.masters[0].id)
	}
	key, err := s.masters[i].aead.Open(nil, nil, r.wrapped, r.associatedData())
	if err != nil {
		return nil, fmt.Errorf("the row of key %s in weir_keys is corrupt"+remedy.List(
			"if a backup has the intact row, restore that row",
			"otherwise call Store.Erase with the key's subject (the row has its SHA-256 hash); all values of that subject then "+
				"read as erased, and no new ones can be sealed",
		), r.id)
	}
	return key, nil
}

// Check creates or validates the table, and verifies that the store has the master key of every row. Call it at startup, because a
// process with a wrong master key would create keys that no other can read. It reads the whole table, and needs only SELECT.
func (s *Store) Check(ctx context.Context) error {
	var known []string
	for _, m := range s.masters {
		known = append(known, m.id)
	}
	r, err := s.read(ctx, "WHERE master <> ALL($1::text[]) LIMIT 1", known)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	} else if err == nil {
		_, err = s.unwrap(r)
	}
	return temporary(err)
}

// Rewrap encrypts all keys with the store's master key, and returns how many it changed. Sealed values are unaffected. It may run
// beside other calls, and a second call completes an interrupted one. To rotate the master key without downtime:
//
//  1. Deploy the new key in [OtherMasterKeys] everywhere.
//  2. Deploy it as the master key, with the old one in OtherMasterKeys.
//  3. Call Rewrap, and then remove the old key.
func (s *Store) Rewrap(ctx context.Context) (changed int, err error) {
	for after := []byte{}; ; {
		var rows []row
		err := s.write(ctx, func(ctx context.Context, tx pgx.Tx) (err error) {
			rows, err = s.rewrapAfter(ctx, tx, after)
			return err
		})
		if err != nil || len(rows) == 0 {
			return changed, temporary(err)
		}
		changed, after = changed+len(rows), rows[len(rows)-1].subject[:]
	}
}

// rewrapAfter rewraps the next batch. Its row locks keep it from writing back a key that is erased meanwhile.
func (s *Store) rewrapAfter(ctx context.Context, tx pgx.Tx, after []byte) ([]row, error) {
	found, _ := tx.Query(ctx, selectRows+"WHERE subject > $1 AND master <> $2 ORDER BY subject LIMIT $3 FOR UPDATE",
		unprepared, after, s.masters[0].id, rewrapBatch)
	rows, err := pgx.CollectRows(found, scanRow)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	var subjects, wrapped [][]byte
	for _, r := range rows {
		key, err := s.unwrap(r)
		if err != nil {
			return nil, err
		}
		subjects, wrapped = append(subjects, r.subject[:]), append(wrapped, s.wrap(r, key).wrapped)
	}
	tag, err := tx.Exec(ctx, `UPDATE weir_keys k SET master = $1, wrapped = n.wrapped
		FROM unnest($2::bytea[], $3::bytea[]) n(subject, wrapped) WHERE k.subject = n.subject`, unprepared, s.masters[0].id, subjects, wrapped)
	if err == nil && tag.RowsAffected() != int64(len(rows)) {
		err = errors.New("a trigger or policy makes UPDATE skip rows of weir_keys; remove it, and keep the old master key")
	}
	return rows, err
}
