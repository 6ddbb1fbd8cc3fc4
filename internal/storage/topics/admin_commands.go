package topics

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/kafka/client"
)

// The commands below appear in messages, always at the end, so that they can be copied into a shell.
const bootstrap = "--bootstrap-server $BROKERS"

// createCommand returns the command that creates a topic.
func (k *Manager) createCommand(w topicSpec, replication int16, configs map[string]string) string {
	replication, configs = client.DurableSettings(len(k.Client.DiscoveredBrokers()), replication, configs)
	command := fmt.Sprintf("kafka-topics.sh %s --create --topic %s --partitions %d", bootstrap, w.name, w.partitions)
	if replication > 0 {
		command += fmt.Sprintf(" --replication-factor %d", replication)
	}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		command += " --config " + shellWord(key+"="+configs[key])
	}
	return command
}

// growCommand returns the command that adds the missing partitions.
func (w topicSpec) growCommand() string {
	return fmt.Sprintf("kafka-topics.sh %s --alter --topic %s --partitions %d", bootstrap, w.name, w.partitions)
}

// alterCommand returns the command that sets configs of the topic.
func (w topicSpec) alterCommand(configs map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		value := configs[key]
		if strings.Contains(value, ",") {
			value = "[" + value + "]"
		}
		pairs = append(pairs, key+"="+value)
	}
	return fmt.Sprintf("kafka-configs.sh %s --alter --topic %s --add-config %s", bootstrap, w.name, shellWord(strings.Join(pairs, ",")))
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9._,=:/-]+$`)

// shellWord quotes s if a POSIX shell would otherwise interpret it.
func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
