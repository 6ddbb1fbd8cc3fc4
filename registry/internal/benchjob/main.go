// Command benchjob is the Go side of the realistic benchmarks: it runs one workload on Weir, or in a bare franz-go loop, until
// SIGTERM. Package benchmarks/internal/realistic builds and starts it. It is in this module because it needs the registry serdes.
//
// It uses only Weir's public API, so that it also builds against earlier commits. Arguments after -- go to stream.Main. Each line
// on standard input ends the current CPU profile and, unless it is empty, names the file of the next one.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"os"
	"runtime/pprof"

	"github.com/weirstream/weir/stream"
)

// A job is a workload with its topics: ID.orders, ID.customers, ID.payments and ID.out.
type job struct {
	id, workload string
	schema       string // writer's schema of the orders in Avro and Protobuf workloads
}

func (j job) topic(name string) string { return j.id + "." + name }

func main() {
	var j job
	flags := flag.NewFlagSet("benchjob", flag.ExitOnError)
	flags.StringVar(&j.id, "id", "", "application ID and prefix of the topics")
	flags.StringVar(&j.workload, "workload", "", "name of the workload")
	flags.StringVar(&j.schema, "schema", "", "Avro or Protobuf schema of the orders")
	floor := flags.Bool("floor", false, "run the bare franz-go loop instead of Weir")
	_ = flags.Parse(os.Args[1:]) // exits on error
	go profileOnRequest()
	if *floor {
		check(runFloor(j, flags.Args()))
		return
	}
	os.Args = append(os.Args[:1], flags.Args()...)
	stream.Main(j.topology)
}

func profileOnRequest() {
	var file *os.File
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if file != nil {
			pprof.StopCPUProfile()
			check(file.Close())
			file = nil
		}
		if lines.Text() != "" {
			var err error
			file, err = os.Create(lines.Text())
			check(err)
			check(pprof.StartCPUProfile(file))
		}
	}
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "benchjob:", err)
		os.Exit(1)
	}
}
