package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/postgres/internal/pgtest"
)

// startRecvlogical writes the undecoded pgoutput messages to a file, which shows how fast the server can send them.
func startRecvlogical(ctx context.Context, r *run) (output, error) {
	program, err := pgtest.Program("pg_recvlogical")
	if err != nil {
		return nil, err
	}
	file, err := os.Create(filepath.Join(r.dir, "changes"))
	if err != nil {
		return nil, err
	}
	r.cleanup = append(r.cleanup, func() { _ = file.Close() })
	cmd := exec.Command(program, "-d", r.dsn(r.name), "--slot", r.name, "--create-slot", "--start", "--plugin", "pgoutput", "--no-loop",
		"-o", "proto_version=1", "-o", "publication_names=pub", "--fsync-interval", "0", "-f", file.Name())
	cmd.Env = append(os.Environ(), "PGTZ=UTC", "PGDATESTYLE=ISO")
	return &fileOutput{in: bufio.NewReaderSize(growingFile{ctx, file}, 1<<20)}, r.launch(cmd)
}

// growingFile waits for more data at the end of the file.
type growingFile struct {
	ctx  context.Context
	file *os.File
}

func (f growingFile) Read(p []byte) (int, error) {
	for {
		if n, err := f.file.Read(p); err != io.EOF {
			return n, err
		}
		if err := sleep.For(f.ctx, 10*time.Millisecond); err != nil {
			return 0, err
		}
	}
}

// fileOutput parses pgoutput messages, each of which is followed by a newline. It supports only what the workload produces.
type fileOutput struct {
	in      *bufio.Reader
	err     error
	changes []fileChange
}

type fileChange struct {
	deleted bool
	values  []string
}

func (o *fileOutput) read(n int) []byte {
	b, err := o.in.Peek(n)
	if err != nil {
		o.err = err
		return make([]byte, n)
	}
	_, _ = o.in.Discard(n)
	return b
}

func (o *fileOutput) skipString() {
	for o.read(1)[0] != 0 {
	}
}

func (o *fileOutput) tuple() []string {
	values := make([]string, binary.BigEndian.Uint16(o.read(2)))
	for i := range values {
		o.read(1) // the workload has only text values
		values[i] = string(o.read(int(binary.BigEndian.Uint32(o.read(4)))))
	}
	return values
}

func (o *fileOutput) await(_ context.Context, n int) error {
	for len(o.changes) < n && o.err == nil {
		switch kind := o.read(1)[0]; kind {
		case 'B':
			o.read(20)
		case 'C':
			o.read(25)
		case 'R':
			o.read(4)
			o.skipString()
			o.skipString()
			for range binary.BigEndian.Uint16(o.read(3)[1:]) {
				o.read(1)
				o.skipString()
				o.read(8)
			}
		case 'I', 'U', 'D':
			if o.read(5); kind == 'U' { // the OID and a tag, then the old row
				o.tuple()
				o.read(1)
			}
			o.changes = append(o.changes, fileChange{kind == 'D', o.tuple()})
		default:
			return errors.Join(o.err, fmt.Errorf("unexpected message %q", kind))
		}
		o.read(1)
	}
	return o.err
}

func (o *fileOutput) replay() (map[int64]order, int, error) {
	table := map[int64]order{}
	for _, c := range o.changes {
		v := c.values
		id, errID := strconv.ParseInt(v[0], 10, 64)
		quantity, errQuantity := strconv.Atoi(v[4])
		at, err := time.Parse("2006-01-02 15:04:05Z07", v[6])
		if err := errors.Join(errID, errQuantity, err); err != nil {
			return nil, 0, err
		}
		if delete(table, id); !c.deleted {
			table[id] = order{id, v[1], v[2], json.Number(v[3]), quantity, v[5], at}
		}
	}
	return table, len(o.changes), nil
}
