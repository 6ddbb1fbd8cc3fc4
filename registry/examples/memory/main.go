// Command memory runs an in-memory schema registry for local experiments.
package main

import (
	"log"
	"net/http"
	"time"

	"github.com/weirstream/weir/registry/internal/fake"
)

func main() {
	server := http.Server{
		Addr: "localhost:8081", Handler: fake.New().Handler(), ReadHeaderTimeout: time.Minute,
		ReadTimeout: time.Minute, WriteTimeout: time.Minute, IdleTimeout: time.Minute,
	}
	log.Printf("schema registry listening on http://%s", server.Addr)
	log.Fatal(server.ListenAndServe())
}
