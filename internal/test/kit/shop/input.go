package shop

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// MinAccounts is the number of accounts that pay. It is fixed, so that only the kept table grows with Config.Accounts.
const MinAccounts = 1000

// MaxTasks is the number of partitions that the payments of one window can be relied on to reach.
const MaxTasks = 8

const (
	tick          = 10 * time.Millisecond // between two payments: in event time, and for the traffic also in real time
	merchantCount = 16
	regionCount   = 50
)

// input writes the sources. Each record is a function of its number, so the model needs only their count.
type input struct {
	Config
	client  *kgo.Client
	epoch   time.Time // of payment 0, and the start of a window
	failure atomic.Pointer[error]

	// These belong to the goroutine of the traffic while that runs.
	sent   int64 // payments
	random *rand.ChaCha8
}

func newInput(cfg Config, cl *kgo.Client) *input {
	epoch := time.Now().Add(-time.Hour - time.Duration(cfg.Backlog)*tick).Truncate(volumeWindow)
	return &input{Config: cfg, client: cl, epoch: epoch, random: rand.NewChaCha8([32]byte{})}
}

func (in *input) timeOf(n int64) time.Time { return in.epoch.Add(time.Duration(n) * tick) }

func ownerOf(id int64) int64 { return 3*id + 1 }

func openingOf(id int64) account {
	return account{Owner: ownerOf(id), Region: id % regionCount, Balance: id % 977}
}

// payment returns the nth payment. A tenth of them are refunds.
func (in *input) payment(n int64) (payer int64, p payment) {
	return n % MinAccounts * (in.Accounts / MinAccounts), payment{ID: n, Merchant: n % merchantCount, Cents: n*37%101 - 10}
}

// change returns the update of an account that accompanies the nth payment, unless that is part of the backlog.
func (in *input) change(n int64) (id int64, a account) {
	id = n * 7919 % in.Accounts
	return id, account{Owner: ownerOf(id), Region: n / 3 % regionCount, Balance: n}
}

func (in *input) send(ctx context.Context, topic string, n, key int64, value any) {
	text, _ := json.Marshal(value) // plain data cannot fail
	r := &kgo.Record{Topic: in.App + topic, Key: binary.BigEndian.AppendUint64(nil, uint64(key)), Value: text, Timestamp: in.timeOf(n)}
	in.client.Produce(ctx, r, func(_ *kgo.Record, err error) {
		if err != nil {
			in.failure.Store(&err)
		}
	})
}

// sendAccount adds a note, half of which is random.
func (in *input) sendAccount(ctx context.Context, n, id int64, a account) {
	noise := make([]byte, in.NoteBytes/4)
	_, _ = in.random.Read(noise) // never fails
	a.Note = hex.EncodeToString(noise) + strings.Repeat("x", in.NoteBytes-2*len(noise))
	in.send(ctx, accounts, n, id, a)
}

func (in *input) sendNext(ctx context.Context) {
	if in.sent >= in.Backlog {
		id, a := in.change(in.sent)
		in.sendAccount(ctx, in.sent, id, a)
	}
	payer, p := in.payment(in.sent)
	in.send(ctx, payments, in.sent, payer, p)
	in.sent++
}

func (in *input) flush(ctx context.Context) error {
	if err := in.client.Flush(ctx); err != nil || in.failure.Load() == nil {
		return err
	}
	return *in.failure.Load()
}

func (in *input) writeBacklog(ctx context.Context) error {
	for id := range in.Accounts {
		in.sendAccount(ctx, -1, id, openingOf(id))
	}
	for in.sent < in.Backlog {
		in.sendNext(ctx)
	}
	return in.flush(ctx)
}

// StartTraffic writes a payment and changes an account at every tick, until ctx is done or stop is called.
//
// stop adds more than a window of input, and ends with the last tick of one. Every partition then has a record in that window, so
// exactly the earlier ones close.
func (s *Shop) StartTraffic(ctx context.Context) (stop func() error) {
	in, ended := s.input, make(chan struct{})
	running, cancel := context.WithCancel(ctx)
	go func() {
		defer close(ended)
		for ticks := time.Tick(tick); running.Err() == nil; <-ticks {
			in.sendNext(ctx)
		}
	}()
	return func() error {
		cancel()
		<-ended
		const perWindow = int64(salesWindow / tick)
		for end := (in.sent/perWindow + 2) * perWindow; in.sent < end; {
			in.sendNext(ctx)
		}
		return in.flush(ctx)
	}
}
