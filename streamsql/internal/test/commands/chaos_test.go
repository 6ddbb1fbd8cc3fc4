package commands

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/tier"
)

const (
	// auditHistory keeps every row that the job has written to its table.
	auditHistory = `; CREATE TABLE audit (id int PRIMARY KEY, difference numeric, volume numeric); CREATE TABLE history (LIKE audit);
		CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO history SELECT NEW.*; RETURN NULL; END $$;
		CREATE TRIGGER keep AFTER INSERT OR UPDATE ON audit FOR EACH ROW EXECUTE FUNCTION keep()`

	// renumbering deletes rows and inserts others.
	renumbering = `INSERT INTO accounts SELECT min(id) - 1, 0 FROM accounts;
		UPDATE accounts SET id = id - 7 WHERE id = (SELECT min(id) FROM accounts);
		DELETE FROM accounts WHERE id < 0 AND random() < 0.2`

	branchQuery = `SELECT b.id, b.balance, count(*) AS accounts, sum(a.balance) AS total, max(a.balance) AS highest
		FROM accounts a JOIN branches b ON abs(a.id) % 3 = b.id GROUP BY b.id`
)

// A serial job reads and writes PostgreSQL while deposits continue. make chaos-jobs runs it on three brokers, with three rounds of faults.
func TestBankSurvivesFaults(t *testing.T) {
	text := strings.ReplaceAll(bankSQL, "'bank", "'faults") + `;
		CREATE MATERIALIZED VIEW by_branch WITH (database = 'shop', table = 'by_branch') AS ` + branchQuery
	b := &bank{database: newDatabase(t, strings.ReplaceAll(bankSchema, "bank_shop", "faults_shop")+auditHistory),
		file: write(t, "faults.sql", text), session: "6s", running: map[string]*streamruntest.Process{}}
	binary, err := streamruntest.BuildSQL()
	require.NoError(t, err)
	f := &bankFaults{bank: b, binary: binary}
	faults := []func(instance string){f.kill}
	if tier.Thorough() {
		f.cluster = kafkatest.StartCluster(t, 3)
		b.brokers = f.cluster.Addrs()
		faults = slices.Repeat([]func(string){f.kill, f.loseState, f.pause, f.restart, f.crashDatabase, f.killBroker}, 3)
	}
	kafkatest.CreateTopic(t, b.brokers, "faults.audit", 1, nil)
	b.replace("a", binary)
	first := b.running["a"]
	first.AwaitOutput(t, &first.Err, `(?s)(msg="copied a table".*){2}`) // views show a part of a table while it is copied
	b.start("b", binary)

	stop := sync.OnceFunc(b.keepDepositing())
	defer stop()
	random := tier.Random(t)
	random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	for _, fault := range faults {
		f.awaitProgress("a")
		fault([]string{"a", "b"}[random.IntN(2)])
	}
	f.awaitProgress("a")
	stop()
	b.await(b.running["a"], "TABLE audit", auditQuery)
	b.await(b.running["b"], "TABLE by_branch", branchQuery)
	require.Empty(t, b.exec("SELECT string_agg(h::text, ' ') FROM history h WHERE difference <> 0"), "rows with a part of a transaction")
	t.Logf("%d faults; %s rows were written, up to a volume of %s", len(faults), b.exec("SELECT count(*) FROM history"),
		b.exec("SELECT volume FROM audit"))
}

// keepDepositing changes the tables until stop is called. It ignores errors, because the server may be down.
func (b *bank) keepDepositing() (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		for attempts := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-attempts {
			_, _ = b.try(deposits)
			_, _ = b.try(renumbering)
		}
	})
	return func() {
		cancel()
		load.Wait()
	}
}

type bankFaults struct {
	*bank
	binary  string
	cluster *kafkatest.Cluster
	next    int // the broker that is killed next
}

// awaitProgress waits until the sink has passed the deposits that the database has now.
func (f *bankFaults) awaitProgress(instance string) {
	volume := f.exec("SELECT volume FROM (" + auditQuery + ") q")
	f.await(f.running[instance], "SELECT volume > "+volume+" FROM audit", "SELECT true")
}

func (f *bankFaults) kill(instance string) {
	require.Error(f.t, f.running[instance].Stop(f.t, syscall.SIGKILL))
	f.start(instance, f.binary)
}

func (f *bankFaults) loseState(instance string) {
	require.Error(f.t, f.running[instance].Stop(f.t, syscall.SIGKILL))
	require.NoError(f.t, os.RemoveAll(filepath.Join(f.state, instance)))
	f.start(instance, f.binary)
}

// pause lasts until the other instance has taken over, so this one continues as a zombie.
func (f *bankFaults) pause(instance string) {
	process := f.running[instance].Cmd.Process
	require.NoError(f.t, process.Signal(syscall.SIGSTOP))
	f.awaitProgress(instance)
	require.NoError(f.t, process.Signal(syscall.SIGCONT))
}

func (f *bankFaults) restart(instance string) {
	p := f.running[instance]
	p.AwaitOutput(f.t, &p.Err, `level=INFO`) // it handles signals by then
	require.NoError(f.t, p.Stop(f.t, syscall.SIGTERM))
	f.start(instance, f.binary)
}

func (f *bankFaults) crashDatabase(string) {
	require.NoError(f.t, f.Kill9())
	require.NoError(f.t, f.Restart())
}

func (f *bankFaults) killBroker(instance string) {
	broker := f.cluster.Nodes[f.next%len(f.cluster.Nodes)]
	f.next++
	require.NoError(f.t, broker.Kill9())
	f.awaitProgress(instance)
	require.NoError(f.t, broker.Restart())
	require.NoError(f.t, f.cluster.InSync(f.t.Context()))
}
