// Package sarama tests Weir on topics that Sarama has written, and has the examples of the guide to migrating from goka.
package sarama

import (
	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// A Transfer moves money from the wallet of its record's key.
type Transfer struct {
	To    string
	Cents int64
}

var (
	transfers = stream.NewTopic("transfers", serde.String, serde.JSON[Transfer]()).PlacedBy(stream.FNV1a)
	loop      = stream.NewTopic("wallets-loop", serde.String, serde.JSON[Transfer]()).PlacedBy(stream.FNV1a)
	balances  = stream.NewTopic("balances", serde.String, serde.JSON[int64]()).PlacedBy(stream.FNV1a)
	credits   = stream.NewTag[Transfer]("credits")
)

func topology() *stream.Topology {
	top := stream.New("weir-wallets")
	wallets := top.Stream(transfers).Merge(top.Stream(loop)).Process("wallets", newWallet)
	wallets.To(balances)
	wallets.Side(credits).SelectKey(func(t Transfer) string { return t.To }).To(loop)
	return top
}

type wallet struct{ balance *state.Value[int64] }

func newWallet(op *stream.Operator) wallet { return wallet{op.Value[int64]("balance")} }

func (w wallet) Process(ctx *stream.Context[int64], r stream.Record[string, Transfer]) error {
	if r.Deleted {
		return nil // goka ignores a message without a value
	}
	balance, _ := w.balance.Get()
	if r.Origin.Topic == loop.Name {
		balance += r.Value.Cents
	} else {
		balance -= r.Value.Cents
		ctx.EmitTo(credits, r.Value)
	}
	w.balance.Set(balance)
	ctx.Emit(balance)
	return nil
}

var groupTable = stream.NewTopic("wallets-table", serde.String, serde.JSON[int64]()).PlacedBy(stream.FNV1a)

func loadingTopology() *stream.Topology {
	top := stream.New("weir-wallets")
	top.Stream(groupTable).Process("wallets", func(op *stream.Operator) loader { return loader{newWallet(op)} }).To(balances)
	return top
}

type loader struct{ wallet }

func (l loader) Process(ctx *stream.Context[int64], r stream.Record[string, int64]) error {
	if r.Deleted {
		l.balance.Clear()
		ctx.Delete()
	} else {
		l.balance.Set(r.Value)
		ctx.Emit(r.Value)
	}
	return nil
}
