// Command instance runs the job of package invoices.
package main

import (
	"github.com/weirstream/weir/internal/test/suite/upgrade/invoices"
	"github.com/weirstream/weir/stream"
)

func main() { stream.Main(invoices.Topology) }
