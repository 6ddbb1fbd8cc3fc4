package main

import "strings"

// workloadNames gives the descriptive name of each workload. Child processes and the JSON field wl use the letters.
var workloadNames = []struct{ letter, name string }{
	{"a", "copy"}, {"b", "windowed-count"}, {onClose, "windowed-count-final"}, {"c", "repartition-count"},
	{"d", "table-join"}, {"e", "stream-join"}, {"k", "count"},
}

// workloadName returns the descriptive name for a letter. Other names, such as those of Nexmark queries, are unchanged.
func workloadName(letter string) string {
	for _, w := range workloadNames {
		if w.letter == letter {
			return w.name
		}
	}
	return letter
}

// workloadLetters splits the value of -only, and replaces descriptive names with letters.
func workloadLetters(only string) []string {
	letters := strings.Split(only, ",")
	for i, chosen := range letters {
		for _, w := range workloadNames {
			if w.name == chosen {
				letters[i] = w.letter
			}
		}
	}
	return letters
}

func workloadHelp() string {
	var all []string
	for _, w := range workloadNames {
		all = append(all, w.name+" ("+w.letter+")")
	}
	return strings.Join(all, ", ")
}
