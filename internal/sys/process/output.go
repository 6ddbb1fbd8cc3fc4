package process

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"os/exec"
)

// Run is like Cmd.Run, and treats the output as Start does.
func Run(cmd *exec.Cmd) error {
	wait, err := Start(cmd)
	if err != nil {
		return err
	}
	return wait()
}

// Start is like Cmd.Start, and wait is like Cmd.Wait. But wait returns as soon as all that the program itself has written is in
// cmd.Stdout and cmd.Stderr, even if a process that it has started keeps them open.
//
// Cmd.WaitDelay cannot promise that: if this process stalls for so long on a busy machine, it discards the unread output.
func Start(cmd *exec.Cmd) (wait func() error, err error) {
	var relays []*relay
	finish := func() (err error) {
		for _, r := range relays {
			err = cmp.Or(err, r.finish())
		}
		return err
	}
	isShared := cmd.Stdout == cmd.Stderr
	for _, output := range []*io.Writer{&cmd.Stdout, &cmd.Stderr} {
		if _, isFile := (*output).(*os.File); isFile || *output == nil {
			continue
		}
		r, err := newRelay(*output)
		if err != nil {
			return nil, errors.Join(err, finish())
		}
		if relays, *output = append(relays, r), r.pipe; isShared {
			cmd.Stderr = r.pipe
		}
	}
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(err, finish())
	}
	return func() error {
		err := cmd.Wait()
		if errors.Is(err, exec.ErrWaitDelay) { // the program has succeeded without reading all its input
			err = nil
		}
		return cmp.Or(finish(), err) // a failed writer ends the program, and is then the cause
	}, nil
}

// A relay copies a program's output from a pipe to a writer. After the program has exited, this process writes an end mark to the same
// pipe. All of the program's output precedes that mark, so the relay needs neither the end of the pipe nor a timer.
type relay struct {
	pipe *os.File
	end  []byte // its first byte occurs nowhere else in it, nor in text
	done chan error
}

func newRelay(to io.Writer) (*relay, error) {
	from, pipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	r := &relay{pipe: pipe, end: []byte("\x00" + rand.Text()), done: make(chan error, 1)}
	go func() {
		defer from.Close()
		r.done <- copyUntil(to, from, r.end)
	}()
	return r, nil
}

// finish waits until the output has been copied. The program must have exited.
func (r *relay) finish() error {
	defer r.pipe.Close()
	_, _ = r.pipe.Write(r.end) // fails only if the copy has failed
	return <-r.done
}

// copyUntil copies what precedes end. It delays only bytes that may be the beginning of end.
func copyUntil(to io.Writer, from io.Reader, end []byte) error {
	buffer, delayed := make([]byte, 32<<10), 0
	for {
		n, err := from.Read(buffer[delayed:])
		if err != nil {
			return err
		}
		output, rest, isComplete := bytes.Cut(buffer[:delayed+n], end)
		if i := bytes.LastIndexByte(output, end[0]); !isComplete && i >= 0 && bytes.HasPrefix(end, output[i:]) {
			output, rest = output[:i], output[i:]
		}
		if _, err := to.Write(output); err != nil || isComplete {
			return err
		}
		delayed = copy(buffer, rest)
	}
}
