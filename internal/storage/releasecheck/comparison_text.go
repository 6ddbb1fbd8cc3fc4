package releasecheck

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// WriteText prints the changes as a table, followed by the verdict and its reasons.
func (c *Comparison) WriteText(w io.Writer) {
	if len(c.Changes) == 0 {
		fmt.Fprintln(w, "The job has no state stores or internal topics.")
	} else {
		var text strings.Builder
		table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
		fmt.Fprintln(table, "NAME\tROLE\tACTION\tSIZE\tSTART\tDETAILS")
		for _, change := range c.ByStatement(c.Changes) {
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", change.Name, change.Role, change.Action, change.size(), cmp.Or(change.Start, "-"),
				strings.Join(change.Notes, "; "))
		}
		_ = table.Flush() // a strings.Builder cannot fail
		for line := range strings.Lines(text.String()) {
			fmt.Fprintln(w, strings.TrimRight(line, " \n"))
		}
	}
	list := func(heading string, lines []string) {
		fmt.Fprintf(w, "\n%s\n", heading)
		for _, line := range lines {
			fmt.Fprintf(w, "  - %s\n", strings.ReplaceAll(line, "\n", "\n  ")) // a problem may list remedies
		}
	}
	if len(c.Warnings) > 0 {
		list("Warnings:", c.Warnings)
	}
	if len(c.Notes) > 0 {
		list("Notes:", c.Notes)
	}
	switch c.Verdict {
	case Refused:
		list("Verdict: refused. This version cannot use the state.", c.Problems)
	case NeedsRestore:
		list(`Verdict: needs restore. "streamrun deploy" or "streamrun restore" must write the state for this version.`, c.Restores)
	case NeedsBackfill:
		list(`Verdict: needs backfill. "streamrun deploy" performs it while the deployed version runs.`, slices.Concat(c.Backfills, c.Restores))
	case StopFirst:
		list("Verdict: stop first. Stop all instances of the deployed version before this one starts.", c.Reasons)
	default:
		list("Verdict: rolling. This version can run next to the deployed one.", nil)
	}
}

func (c Change) size() string {
	switch {
	case c.Stored == "":
		return "-"
	case c.Bytes < 0:
		return "unknown"
	case c.Bytes < 1<<10:
		return fmt.Sprintf("%d B", c.Bytes)
	}
	size, units := float64(c.Bytes)/(1<<10), "KMGT"
	for ; size >= 1<<10 && len(units) > 1; units = units[1:] {
		size /= 1 << 10
	}
	return fmt.Sprintf("%.1f %ciB", size, units[0])
}
