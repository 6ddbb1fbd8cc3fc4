package main

import (
	"bufio"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"

	"github.com/weirstream/weir/internal/test/java"
)

//go:embed kstreams
var source embed.FS

// kafka is the Java program, which answers a scenario a line.
type kafka struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
	err error // why it answers no more
}

func buildKafka(ctx context.Context) (*java.Program, error) {
	files, err := fs.Sub(source, "kstreams")
	if err != nil {
		return nil, err
	}
	return java.Build(ctx, files)
}

func startKafka(ctx context.Context) (*kafka, error) {
	program, err := buildKafka(ctx)
	if err != nil {
		return nil, err
	}
	k := &kafka{cmd: program.Command([]string{"-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"}, "peers.Main")}
	k.cmd.Stderr = os.Stderr
	if k.in, err = k.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := k.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	k.out = bufio.NewReaderSize(out, 1<<20)
	return k, k.cmd.Start()
}

// play returns an empty answer once the program has failed.
func (k *kafka) play(s Scenario) (a Answer) {
	if k.err != nil {
		return a
	}
	line, err := json.Marshal(s)
	if err == nil {
		_, err = k.in.Write(append(line, '\n'))
	}
	if err == nil {
		line, err = k.out.ReadBytes('\n')
	}
	if err == nil {
		err = json.Unmarshal(line, &a)
	}
	if err != nil {
		k.err = fmt.Errorf("no answer from Kafka Streams: %w", err)
	}
	return a
}

// close lets the program end, which it does with its input.
func (k *kafka) close() error {
	k.in.Close()
	return k.cmd.Wait()
}
