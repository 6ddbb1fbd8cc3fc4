package backfill

import (
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/kafka/txn"
)

// A writer says who has produced a record of a sink.
type writer uint8

const (
	unknownWriter writer = iota
	thisApplication
	otherApplication
)

// noTransaction stands for the producer of every record outside a transaction.
const noTransaction = -1

func producerOf(r *kgo.Record) int64 {
	if r.Attrs.IsTransactional() {
		return r.ProducerID
	}
	return noTransaction
}

// workerName matches an instance ID and a worker number. An instance ID with a dot is ambiguous: "shop.eu.a.0" can be a transactional ID of
// the application "shop", or of "shop.eu".
var workerName = regexp.MustCompile(`^[^.]+\.\d+$`)

// writersOf classifies the results of producerOf by their transactional IDs. Brokers forget an ID that has not been used for a week, by
// default, and list only those that the principal may describe, so many producers stay unknown.
func writersOf(app string, listed kadm.ListedTransactions) map[int64]writer {
	writers := map[int64]writer{}
	for id, t := range listed {
		switch member, hasPrefix := strings.CutPrefix(id, txn.ID(app, "")); {
		case isOfSideRun(app, id): // it has filled the sink when that was new
			writers[t.ProducerID] = thisApplication
		case !hasPrefix:
			writers[t.ProducerID] = otherApplication
		case member == "restore": // it writes the corrections
			writers[t.ProducerID] = thisApplication
		case workerName.MatchString(member):
			writers[t.ProducerID] = thisApplication
			writers[noTransaction] = otherApplication
		}
	}
	return writers
}
