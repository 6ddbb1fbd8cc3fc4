// Command job is the Go side of the latency benchmark: it runs one job on Weir, or the bare franz-go loop, until SIGTERM. The program in
// benchmarks/latency builds and starts it.
//
//	job map|count|saga ID [FLAG OF stream.Main]...
//	job floor ID BROKER PAUSE
//
// A job reads the topic ID.in and writes ID.out. It uses only Weir's public API, so that it also builds against earlier commits.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/weirstream/weir/stream"
)

func main() {
	go serveProfiles(os.Stdin)
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "job:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) == 4 && args[0] == "floor" {
		return runFloor(args[1], args[2], args[3])
	}
	if len(args) < 2 || topologies[args[0]] == nil {
		return errors.New("usage: job map|count|saga ID [FLAG]..., or job floor ID BROKER PAUSE")
	}
	declare, id := topologies[args[0]], args[1]
	os.Args = append([]string{os.Args[0]}, args[2:]...)
	stream.Main(func() *stream.Topology {
		top := stream.New(id)
		declare(top, id)
		return top
	})
	return nil
}
