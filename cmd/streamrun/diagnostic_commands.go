package main

import (
	"github.com/weirstream/weir/cmd/streamrun/internal/console"
	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
)

func init() {
	moreCommands = append(moreCommands, monitor.WhyCommand, monitor.TopCommand, console.Command)
}
