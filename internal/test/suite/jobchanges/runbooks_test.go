//go:build unix

package jobchanges

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/job/changeplan"
	"github.com/weirstream/weir/internal/storage/inventory"
	"github.com/weirstream/weir/internal/storage/releasecheck"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
)

func TestRenamedStoreKeepsItsState(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	require.Regexp(t, `balances +changelog +starts-empty`, b.streamrun(0, "first", "plan", b.job))
	require.False(t, b.exists(inventory.TopicOf(b.name)), "plan created a topic")
	b.transact()
	b.run("first")

	require.Contains(t, b.streamrun(1, "store-renamed", "plan", b.job), `top.Renamed("balances", "new-name")`)
	require.Contains(t, b.refused("store-renamed"), "store balances is not in the topology")
	require.False(t, b.exists(b.name+"-account-balances-changelog"), "the refused version created a topic")
	require.Regexp(t, `total +changelog +incomplete`, b.streamrun(1, "store-dropped", "plan", b.job), "it still sums the dropped rows")
	require.Regexp(t, `balances +changelog +dropped`, b.streamrun(3, "store-and-total-dropped", "plan", b.job))

	var report changeplan.Report
	require.NoError(t, json.Unmarshal([]byte(b.streamrun(0, "store-declared", "plan", b.job, "--json")), &report))
	change := report.Changes[0]
	require.Equal(t, []any{"account-balances", releasecheck.Renamed, b.name + "-balances-changelog"},
		[]any{change.Name, change.Action, change.Stored})
	require.Positive(t, change.Bytes)

	for _, version := range []string{"store-declared", "first"} {
		b.transact()
		b.run(version)
	}
}

func TestRenamedFieldKeepsItsValue(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.transact()
	b.run("first")

	require.Contains(t, b.streamrun(1, "field-renamed", "plan", b.job), "store balances: field Cents was removed or renamed")
	require.Contains(t, b.refused("field-renamed"), "Topology.Migrate")
	require.Regexp(t, `balances +changelog +migrated`, b.streamrun(4, "field-migrated", "plan", b.job))
	require.Contains(t, b.refused("field-migrated"), "streamrun deploy")

	for i, version := range []string{"field-tagged", "field-dropped"} {
		b.streamrun([]releasecheck.Verdict{releasecheck.Rolling, releasecheck.StopFirst}[i].ExitCode(), version, "plan", b.job)
		b.transact()
		b.run(version)
	}
}

func TestMigratedFieldOfEditableTable(t *testing.T) {
	t.Parallel()
	b := newBank(t, "-editable")
	b.streamrun(0, "first", "state", "set", b.job, "balances", "account-1", "--if-absent", "--value", `{"Cents":150}`, "--execute")
	b.balances["account-1"] = 150
	composed, decomposed := "Jos\u00e9", "Jose\u0301" // two accounts
	for i, account := range []string{composed, decomposed} {
		value := fmt.Sprintf(`{"Cents":%d}`, i+1)
		b.streamrun(0, "first", "state", "set", b.job, "balances", account, "--if-absent", "--value", value, "--execute")
		b.balances[account] = int64(i + 1)
	}
	b.transact()
	b.run("first")
	dir := t.TempDir()
	savepoint, _, _ := strings.Cut(b.streamrun(0, "first", "savepoint", "take", b.job, dir), "\n")

	b.streamrun(1, "field-renamed", "plan", b.job, "--from", savepoint)
	require.Regexp(t, `balances +changelog +migrated`, b.streamrun(4, "field-migrated", "plan", b.job, "--from", savepoint))
	b.streamrun(0, "field-migrated", "restore", b.job, savepoint, "--execute")
	require.False(t, b.exists(b.name+"-balances-edits"), "the edits would be applied again")
	b.transact()
	b.run("field-migrated")
	b.streamrun(0, "field-migrated", "plan", b.job)

	other, exported := newBank(t, "-editable"), filepath.Join(dir, "balances.jsonl")
	output := b.streamrun(0, "first", "state", "export", b.job, "balances", "--from", savepoint)
	rows := regexp.MustCompile(`(?m)^\{.*\n`).FindAllString(output, -1)
	require.NoError(t, os.WriteFile(exported, []byte(strings.Join(rows, "")), 0o600))
	other.streamrun(0, "first", "state", "import", b.job, "balances", exported, "--execute")
	other.transact() // the same transactions as b had before its savepoint
	for account := range other.balances {
		other.balances[account] *= 2
	}
	other.balances["account-1"] += 150
	other.balances[composed], other.balances[decomposed] = 1, 2
	other.run("first")
}

// kafka-consumer-groups.sh --reset-offsets commits offsets with empty metadata while the group is empty, as this test does.
func TestRewrittenOffsetsEmitNoFinalAgain(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.transact()
	b.run("first")
	watermarks := fmt.Sprintf("0_0=%s,0_1=%s", b.watermarks[0].Format(time.RFC3339), b.watermarks[1].Format(time.RFC3339))

	kafkatest.Produce(t, b.addrs, b.record("account-1", 1_000_000, b.now)) // the record that the operator skips
	ends := b.ends()
	for p, o := range ends[b.topic("transactions")] {
		o.LeaderEpoch, o.Metadata = -1, ""
		ends[o.Topic][p] = o
	}
	require.NoError(t, b.admin.CommitAllOffsets(t.Context(), b.name, ends))

	require.Contains(t, b.streamrun(1, "first", "plan", b.job), "tasks 0_0, 0_1 would emit closed windows again")
	require.Contains(t, b.refused("first"), "resume-watermark")
	require.Contains(t, b.refused("first", "-resume-watermark", strings.Split(watermarks, ",")[0]), "tasks 0_1 would")
	b.streamrun(3, "first", "plan", b.job, "--resume-watermark", watermarks)

	kafkatest.Produce(t, b.addrs, b.record("account-2", 7, b.now.Add(-4*time.Hour))) // too late for its window
	b.balances["account-2"] += 7
	b.transact()
	b.run("first", "-resume-watermark", watermarks)
	b.transact()
	b.run("first")
}

func TestCorrectedRowReachesDerivedTables(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	b.transact()
	b.run("first")
	state := func(status int, command, key string, flags ...string) string {
		return b.streamrun(status, "first", append([]string{"state", command, b.job, "balances", key}, flags...)...)
	}
	cents := func(n int64) string { return fmt.Sprintf(`{"Cents":%d}`, n) }
	set := []string{"--expect", cents(b.balances["account-3"]), "--value", cents(160)}
	require.Contains(t, state(1, "set", "account-3", set...), "call Editable")

	b.flags = append(b.flags, "-editable")
	b.streamrun(3, "first", "plan", b.job)
	p := b.start("first")
	p.AwaitOutput(t, &p.Err, `msg="task started"`)
	require.Contains(t, state(0, "set", "account-3", set...), "Dry run")
	require.Contains(t, state(1, "set", "account-3", "--if-absent", "--value", `{"Cent":1}`, "--execute"), `no field "Cent"`)
	require.Contains(t, state(1, "set", "account-3", "--expect", cents(-1), "--value", cents(5), "--execute"),
		fmt.Sprintf(`does not have the expected value; it is {"Cents":%d,`, b.balances["account-3"]))

	require.Contains(t, state(0, "set", "account-3", append(set, "--execute")...), "1 applied, 0 unchanged, 0 conflicts")
	require.Contains(t, state(0, "set", "account-3", append(set, "--execute")...), "0 applied, 1 unchanged, 0 conflicts")
	require.Contains(t, state(0, "delete", "account-4", "--expect", cents(b.balances["account-4"]), "--execute"), "1 applied")
	b.balances["account-3"] = 160
	delete(b.balances, "account-4")
	b.awaitResults(p)
	require.NoError(t, p.Stop(t, syscall.SIGTERM))

	b.transact()
	b.run("first")
	conflicts := b.streamrun(0, "first", "state", "conflicts", b.job, "balances")
	require.Regexp(t, `^\{"key":"account-3",.*"reason":"differs".*\}\n$`, conflicts)
}

func TestOpeningBalancesPrecedeTransactions(t *testing.T) {
	t.Parallel()
	b := newBank(t, "-editable")
	file := filepath.Join(t.TempDir(), "opening.csv")
	load := func(status int, csv string, flags ...string) string {
		require.NoError(t, os.WriteFile(file, []byte(csv), 0o600))
		return b.streamrun(status, "first", append([]string{"state", "import", b.job, "balances", file + "?key=account"}, flags...)...)
	}
	require.Contains(t, load(1, "account,cents\na,1\nb,many\n", "--execute"), "error: "+file+": line 3: column Cents")
	require.Contains(t, load(1, "account,cent\na,1\n", "--execute"), `no field "cent"`)
	require.Contains(t, load(1, "account,cents\na,1\n,2\n", "--execute"), "has no key")

	csv := "account;cents;note\n"
	for i := range 3000 { // the transactions concern ten of them
		csv += fmt.Sprintf("account-%d;%d;opened\n", 2999-i, 10*i)
		b.balances[fmt.Sprint("account-", 2999-i)] = int64(10 * i)
	}
	require.Contains(t, load(0, csv), "and 2990 more")
	require.False(t, b.exists(b.name+"-balances-edits"), "a dry run or an invalid file created a topic")
	b.transact() // older than the edits, and written before them
	require.Contains(t, load(0, csv, "--execute"), "The job is not running")

	p := b.start("first")
	b.awaitResults(p)
	require.Contains(t, load(1, csv+"new;5;\n", "--execute"), "1 applied, 2990 unchanged, 10 conflicts")
	b.balances["new"] = 5
	b.transact()
	b.awaitResults(p)
	require.NoError(t, p.Stop(t, syscall.SIGTERM))
}
