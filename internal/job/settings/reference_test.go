package settings

import (
	"cmp"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/configuration.md")

// equivalents maps each setting to its stream.Config field and the closest Kafka Streams property. Either can be empty.
var equivalents = map[string]struct{ field, kafkaStreams string }{
	"brokers":                 {"Brokers", "bootstrap.servers"},
	"id":                      {"ID", "application.id"},
	"instance":                {"Instance", "group.instance.id"},
	"state-dir":               {"StateDir", "state.dir"},
	"guarantee":               {"Guarantee", "processing.guarantee"},
	"commit-interval":         {"CommitInterval", "commit.interval.ms"},
	"repartition-format":      {"RepartitionFormat", ""},
	"order-wait":              {"OrderWait", "max.task.idle.ms"},
	"workers":                 {"Workers", "num.stream.threads"},
	"memory-limit":            {"MemoryLimit", "statestore.cache.max.bytes"},
	"replication":             {"Replication", "replication.factor"},
	"session-timeout":         {"SessionTimeout", "session.timeout.ms"},
	"leave":                   {},
	"transaction-timeout":     {"TransactionTimeout", "transaction.timeout.ms"},
	"checkpoint-age":          {"CheckpointAge", ""},
	"state-retention":         {"StateRetention", "state.cleanup.delay.ms"},
	"standbys":                {"Standbys", "num.standby.replicas"},
	"zone":                    {"Zone", "rack.aware.assignment.tags"},
	"standby-rate":            {"StandbyRate", ""},
	"drop-state":              {"DropState", ""},
	"resume-watermark":        {"ResumeWatermarks", ""},
	"deploy":                  {"Deploy", ""},
	"rollback":                {"Rollback", ""},
	"replay-outputs":          {"ReplayOutputs", ""},
	"replay-into":             {"ReplayInto", ""},
	"http":                    {},
	"queries":                 {"Queries", ""},
	"queries-address":         {"QueriesAddress", "application.server"},
	"queries-tls-cert":        {"QueriesSecurity", ""},
	"queries-tls-key":         {"QueriesSecurity", ""},
	"queries-tls-ca":          {"QueriesSecurity", ""},
	"queries-tls-name":        {"QueriesSecurity", ""},
	"queries-token":           {"QueriesSecurity", ""},
	"queries-token-file":      {"QueriesSecurity", ""},
	"queries-client-ca":       {"QueriesSecurity", ""},
	"queries-peer-token":      {"QueriesSecurity", ""},
	"queries-peer-token-file": {"QueriesSecurity", ""},
	"queries-optional":        {"QueriesSecurity", ""},
	"queries-stores":          {"QueriesStores", ""},
	"queries-client-limit":    {"QueriesClientLimit", ""},
	"log-level":               {"Logger", ""},
	"tls":                     {"Client", "security.protocol"},
	"tls-ca":                  {"Client", "ssl.truststore.location"},
	"tls-cert":                {"Client", "ssl.keystore.certificate.chain"},
	"tls-key":                 {"Client", "ssl.keystore.key"},
	"sasl":                    {"Client", "sasl.mechanism"},
	"sasl-user":               {"Client", "sasl.jaas.config"},
	"sasl-password":           {"Client", "sasl.jaas.config"},
	"sasl-token-url":          {"Client", "sasl.oauthbearer.token.endpoint.url"},
	"sasl-token-file":         {"Client", "sasl.oauthbearer.token.endpoint.url"},
	"sasl-extensions":         {"Client", "sasl.jaas.config"},
	"aws-credentials-command": {"Client", ""},
	"aws-credentials-file":    {"Client", ""},
	"compression":             {"Client", "compression.type"},
	"max-request-size":        {"Client", "max.request.size"},
	"rack":                    {"Client", "client.rack"},
	"internal-topic-config":   {"InternalTopicConfig", "topic.*"},
	"sasl-scope":              {"Client", "sasl.jaas.config"},
}

// referenceTemplate returns the fixed text of the page, in which {{settings}} stands for the generated rows.
func referenceTemplate(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("testdata/configuration.tmpl")
	require.NoError(t, err)
	return string(text)
}

func codeCell(text string) string {
	if text == "" {
		return "–"
	}
	return "`" + text + "`"
}

func configurationReference(t *testing.T) string {
	t.Helper()
	var rows strings.Builder
	for _, s := range All {
		equivalent, ok := equivalents[s.Name]
		require.True(t, ok, "add %s to equivalents", s.Name)
		help, defaultValue := strings.ReplaceAll(s.Help, "`", ""), codeCell(s.Default)
		if before, rest, found := strings.Cut(help, " (default: "); found {
			computed, after, _ := strings.Cut(rest, ")")
			help, defaultValue = before+after, computed
		} else if s.Kind == Switch {
			defaultValue = codeCell(cmp.Or(s.Default, "false"))
		}
		fmt.Fprintf(&rows, "| `-%s` | `%s` | %s | %s | %s | %s |\n",
			s.Name, s.Env(), codeCell(equivalent.field), defaultValue, help, codeCell(equivalent.kafkaStreams))
	}
	require.Len(t, equivalents, len(All), "equivalents lists a setting that does not exist")
	return strings.Replace(referenceTemplate(t), "{{settings}}\n", rows.String(), 1)
}

func TestConfigurationReferenceIsCurrent(t *testing.T) {
	const file = "../../../docs/reference/configuration.md"
	want := configurationReference(t)
	if *rewrite {
		require.NoError(t, os.WriteFile(file, []byte(want), 0o644))
	}
	got, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, want, string(got), "run the test with -rewrite")
}

// The test parses stream.Config because importing stream would create an import cycle.
func TestConfigurationReferenceCoversConfigFields(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../../stream/config.go", nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	page := configurationReference(t)
	fields := map[string]bool{}
	for node := range ast.Preorder(file) {
		spec, ok := node.(*ast.TypeSpec)
		if !ok || spec.Name.Name != "Config" {
			continue
		}
		for _, field := range spec.Type.(*ast.StructType).Fields.List {
			for _, name := range field.Names {
				fields[name.Name] = true
				require.True(t, !name.IsExported() || strings.Contains(page, "| `"+name.Name+"` |"), "Config.%s is undocumented", name)
			}
		}
	}
	for _, equivalent := range equivalents {
		require.True(t, equivalent.field == "" || fields[equivalent.field], "Config.%s does not exist", equivalent.field)
	}
}
