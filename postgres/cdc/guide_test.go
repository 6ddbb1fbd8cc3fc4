package cdc_test

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/weirstream/weir/postgres/cdc"
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/stream"
)

// The examples of docs/integrations/cdc.md are compiled but not run.

func ExampleTables() {
	ctx, brokers := context.Background(), []string{"localhost:9092"}
	source := cdc.Tables(os.Getenv("DATABASE_URL"), "shop", "shop", func(table string) string {
		return "db." + strings.TrimPrefix(table, "public.")
	})
	err := stream.Ingest(ctx, stream.Config{Brokers: brokers, ID: "shop"}, source)
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleTables_consumer() {
	top := stream.New("billing")
	type Order struct {
		ID     int64       `json:"id"`
		Amount cdc.Numeric `json:"amount"`
		PaidAt *cdc.Time   `json:"paid_at"`
	}
	orders := top.Table(stream.NewTopic("db.orders", serde.String, serde.JSON[Order]()))
	_ = orders
}

func ExampleTablesWith() {
	source := cdc.TablesWith(os.Getenv("DATABASE_URL"), "shop", "shop", cdc.Options{
		ExcludeColumns: []string{"public.users.password"},
		Keyless:        []string{"public.clicks"},
		CreateTopics:   &cdc.NewTopics{Partitions: 6},
	})
	log.Fatal(stream.Ingest(context.Background(), stream.Config{Brokers: []string{"localhost:9092"}, ID: "shop"}, source))
}

func ExampleTablesWith_debezium() {
	source := cdc.TablesWith(os.Getenv("DATABASE_URL"), "debezium", "dbz_publication", cdc.Options{
		Debezium:   &cdc.Debezium{Prefix: "shop"},
		NoSnapshot: true,
	})
	log.Fatal(stream.Ingest(context.Background(), stream.Config{Brokers: []string{"localhost:9092"}, ID: "shop"}, source))
}

func ExampleOutbox() {
	ctx, cfg := context.Background(), stream.Config{Brokers: []string{"localhost:9092"}, ID: "shop-outbox"}
	err := stream.Ingest(ctx, cfg, cdc.Outbox(os.Getenv("DATABASE_URL"), "shop_outbox"))
	if err != nil {
		log.Fatal(err)
	}
}
