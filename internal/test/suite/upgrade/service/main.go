// Command service embeds Weir without answering commands. It leaves a file to show that it has been started.
package main

import (
	"context"
	"log"
	"os"

	"github.com/weirstream/weir/internal/test/suite/upgrade/prices"
	"github.com/weirstream/weir/stream"
)

func main() {
	if err := os.WriteFile(os.Args[0]+".started", nil, 0o600); err != nil {
		log.Fatal(err)
	}
	cfg, err := stream.FromEnv()
	if err != nil {
		log.Fatal(err)
	}
	app, err := prices.Topology("revenue").Build(cfg)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(app.Run(context.Background()))
}
