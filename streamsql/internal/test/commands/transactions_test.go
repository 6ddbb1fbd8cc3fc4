package commands

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
)

const (
	bankSchema = `CREATE TABLE accounts (id int PRIMARY KEY, balance bigint); CREATE TABLE branches (LIKE accounts INCLUDING ALL);
		INSERT INTO accounts SELECT n, 0 FROM generate_series(0, 99) n; INSERT INTO branches SELECT n, 0 FROM generate_series(0, 2) n;
		CREATE PUBLICATION bank_shop FOR TABLE accounts, branches;
		ALTER TABLE accounts REPLICA IDENTITY FULL; ALTER TABLE branches REPLICA IDENTITY FULL`

	// Each deposit goes to two accounts and a branch. Every third one is of nothing, so its updates change no row.
	deposits = `DO $$ BEGIN FOR n IN 1..600 LOOP
		UPDATE accounts SET balance = balance + n % 3 WHERE id IN (n % 100, (n + 1) % 100);
		UPDATE branches SET balance = balance + 2 * (n % 3) WHERE id = n / 7 % 3;
		COMMIT; PERFORM pg_sleep(0.002);
	END LOOP; END $$`

	auditQuery = `SELECT 1 AS id, sum(balance) AS difference, sum(abs(balance)) AS volume
		FROM (SELECT balance FROM accounts UNION ALL SELECT -balance FROM branches) both_sides`

	bankSQL = `SET application_name = 'bank'; SET consistency = 'serial';
		CREATE TABLE accounts (id int PRIMARY KEY, balance bigint) WITH (topic = 'bank.accounts', database = 'shop', table = 'accounts');
		CREATE TABLE branches (id int PRIMARY KEY, balance bigint) WITH (topic = 'bank.branches', database = 'shop', table = 'branches');
		CREATE MATERIALIZED VIEW audit WITH (topic = 'bank.audit', key = 'id', database = 'shop', table = 'audit') AS ` + auditQuery
)

// A bank runs the instances of a job on bankSchema, each with two workers.
type bank struct {
	*database
	file    string
	session string // the session timeout
	running map[string]*streamruntest.Process
}

func (b *bank) start(instance, binary string) {
	b.running[instance] = streamruntest.Launch(b.t, exec.Command("env", "WEIR_SQL="+b.file, "WEIR_DATABASE_SHOP="+b.url, binary,
		"-brokers", strings.Join(b.brokers, ","), "-instance", instance, "-workers", "2", "-session-timeout", b.session,
		"-state-dir", filepath.Join(b.state, instance)))
}

// replace stops an instance if it runs, starts it, and waits until it has a task.
func (b *bank) replace(instance, binary string) {
	if p := b.running[instance]; p != nil {
		require.NoError(b.t, p.Stop(b.t, syscall.SIGTERM))
	}
	b.start(instance, binary)
	b.running[instance].AwaitOutput(b.t, &b.running[instance].Err, `msg="task (runs|started)"`)
}

// The three tasks of the job run on two instances.
func TestSerialViewsKeepSourceTransactionsWhole(t *testing.T) {
	b := &bank{database: newDatabase(t, bankSchema), file: write(t, "bank.sql", bankSQL), session: "1m",
		running: map[string]*streamruntest.Process{}}
	current, err := streamruntest.BuildSQL()
	require.NoError(t, err)
	kafkatest.CreateTopic(t, b.brokers, "bank.audit", 1, nil)
	deposit := func() (published []*kgo.Record) {
		b.exec(deposits)
		b.await(b.running["a"], "TABLE audit", auditQuery)
		return slices.Concat(kafkatest.ReadAll(t, b.brokers, "bank.audit", kgo.ReadCommitted())...)
	}
	b.replace("a", current)
	deposit()
	b.replace("b", current)
	earlier := len(deposit())
	deposit()
	published := deposit()[earlier:]
	require.Greater(t, len(published), 1)
	for _, r := range published {
		require.Contains(t, string(r.Value), `"difference":0,`)
	}
}
