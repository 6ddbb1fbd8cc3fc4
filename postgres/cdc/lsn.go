package cdc

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// lsn is a log sequence number: a byte position in the write-ahead log.
type lsn uint64

func (l lsn) String() string { return fmt.Sprintf("%X/%X", uint32(l>>32), uint32(l)) }

// MarshalText implements encoding.TextMarshaler.
func (l lsn) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *lsn) UnmarshalText(text []byte) (err error) {
	*l, err = parseLSN(string(text))
	return err
}

func parseLSN(text string) (lsn, error) {
	first, second, _ := strings.Cut(text, "/")
	high, errHigh := strconv.ParseUint(first, 16, 32)
	low, errLow := strconv.ParseUint(second, 16, 32)
	if errHigh != nil || errLow != nil {
		return 0, fmt.Errorf("invalid LSN %q", text)
	}
	return lsn(high<<32 | low), nil
}

// point is a place in the sequence of changes that the server sends.
type point struct {
	// All transactions whose commit record starts before LSN precede the point. The LSNs of single changes are of no use here, because
	// concurrent transactions interleave them.
	LSN lsn `json:"lsn"`
	// Within a transaction, Commit is the start of its commit record, and its first Changes precede the point.
	Commit  lsn   `json:"commit,omitempty"`
	Changes int64 `json:"changes,omitempty"`
}

func (p point) compare(q point) int {
	return cmp.Or(cmp.Compare(max(p.LSN, p.Commit), max(q.LSN, q.Commit)), cmp.Compare(p.Changes, q.Changes))
}

// advance moves p to q, unless it is there or further. LSN never decreases, because the server may have discarded the log before it.
func (p *point) advance(q point) {
	if p.compare(q) < 0 {
		*p = point{max(p.LSN, q.LSN), q.Commit, q.Changes}
	}
}

// reached reports whether p is between two transactions, and not before l.
func (p point) reached(l lsn) bool { return p.Commit == 0 && p.LSN >= l }
