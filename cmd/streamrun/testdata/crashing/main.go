// Command crashing is a test job that fails immediately or, with -stubborn, ignores termination signals.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

var stubborn = flag.Bool("stubborn", false, "ignore signals instead of failing")

func main() {
	if os.Getenv("WEIR_DESCRIBE") != "" {
		stream.Main(func() *stream.Topology {
			top := stream.New("crashing")
			top.Stream(stream.NewTopic("in", serde.String, serde.String)).To(stream.NewTopic("out", serde.String, serde.String))
			return top
		})
		return
	}
	flag.Parse()
	if *stubborn {
		signal.Ignore(os.Interrupt, syscall.SIGTERM)
		fmt.Fprintln(os.Stderr, "ignoring signals")
		<-time.After(time.Hour) // an empty select would trigger the deadlock detector
	}
	fmt.Fprintln(os.Stderr, "the disk is full")
	os.Exit(1)
}
