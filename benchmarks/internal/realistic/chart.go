package realistic

import (
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
)

// The chart's layout, in pixels. It has one panel per load and one row per workload.
const (
	chartWidth  = 860.0
	labelsWidth = 225.0
	panelGap    = 14.0
	valueWidth  = 58.0 // the room for the numbers after the longest bar
	rowsTop     = 92.0
	rowHeight   = 38.0
	barHeight   = 13.0
)

// chartStyle uses colors that are legible on white and on dark backgrounds. The image cannot know the theme of the page that
// embeds it, which may differ from the system's.
const chartStyle = `text{font:13px -apple-system,"Segoe UI",Helvetica,Arial,sans-serif;fill:#747d88}` +
	`.title{font-size:15px;font-weight:600}.load{font-weight:600}.value{font-size:11px}` +
	`.kstreams{fill:#2f81f7}.kstreams-tuned{fill:#d9822b}line{stroke:#57606a;stroke-width:1.5}`

var chartSystems = []string{kstreams, kstreamsTuned}

// A chart shows Kafka Streams' CPU time divided by Weir's.
type chart struct {
	set       resultSet
	workloads []workload
	loads     []string
	highest   float64
	svg       strings.Builder
}

func writeChart(path string, set resultSet) error {
	c := &chart{set: set, highest: 1}
	for _, w := range workloads {
		c.include(w)
	}
	if len(c.workloads) == 0 {
		return errors.New("the chart needs results of weir and of kstreams or kstreams-tuned for the same load; add them with -merge")
	}
	sortLoads(c.loads)
	c.draw()
	return os.WriteFile(path, []byte(c.svg.String()), 0o644)
}

// include adds a workload and its loads, if it has any ratio.
func (c *chart) include(w workload) {
	found := false
	for _, load := range c.set.loads(w.name) {
		for _, system := range chartSystems {
			if ratio := c.set.ratio(cell{w.name, load, system}); load != idleLoad && !math.IsNaN(ratio) {
				found, c.highest = true, max(c.highest, ratio)
				if !slices.Contains(c.loads, load) {
					c.loads = append(c.loads, load)
				}
			}
		}
	}
	if found {
		c.workloads = append(c.workloads, w)
	}
}

func (c *chart) add(format string, args ...any) { fmt.Fprintf(&c.svg, format+"\n", args...) }

func (c *chart) draw() {
	const title = "Records per CPU-second: Weir relative to Kafka Streams (higher is better)"
	bottom := rowsTop + rowHeight*float64(len(c.workloads))
	c.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%g" height="%g" viewBox="0 0 %[1]g %[2]g" role="img">`, chartWidth, bottom+16)
	c.add(`<title>%s</title><style>%s</style><text class="title" y="18">%[1]s</text>`, title, chartStyle)
	for i, legend := range []string{"against its defaults", "against tuned settings"} {
		if x := 170 * i; slices.Contains(c.set.systems(), chartSystems[i]) {
			c.add(`<rect class="%s" x="%d" y="32" width="12" height="12"/><text x="%d" y="43">%s</text>`, chartSystems[i], x, x+18, legend)
		}
	}
	c.add(`<text x="360" y="43">in parentheses: with the CPU time of the brokers</text>`)
	for row, w := range c.workloads {
		c.add(`<text y="%g">%s</text>`, rowsTop+rowHeight*float64(row)+barHeight+5, w.title)
	}
	width := (chartWidth - labelsWidth + panelGap) / float64(len(c.loads))
	for i, load := range c.loads {
		c.drawPanel(load, labelsWidth+width*float64(i), (width-panelGap-valueWidth)/c.highest, bottom)
	}
	c.add(`</svg>`)
}

// drawPanel draws the bars of one load. unit is the length of a ratio of 1.
func (c *chart) drawPanel(load string, left, unit, bottom float64) {
	c.add(`<text class="load" x="%.1f" y="%g">%s</text>`, left, rowsTop-14, loadTitle(load))
	for row, w := range c.workloads {
		for i, system := range chartSystems {
			ratio, y := c.set.ratio(cell{w.name, load, system}), rowsTop+rowHeight*float64(row)+(barHeight+1)*float64(i)
			if math.IsNaN(ratio) {
				if c.set.behind(cell{w.name, load, system}) || c.set.behind(cell{w.name, load, weir}) {
					c.add(`<text class="value" x="%.1f" y="%g">overloaded</text>`, left+unit+4, y+barHeight-2)
				}
				continue
			}
			c.add(`<rect class="%s" x="%.1f" y="%g" width="%.1f" height="%g"/>`, system, left, y, ratio*unit, barHeight)
			total := c.set.ratioOf(cell{w.name, load, system}, totalCPU)
			c.add(`<text class="value" x="%.1f" y="%g">%.1f (%.1f)</text>`, left+max(ratio, 1)*unit+4, y+barHeight-2, ratio, total)
		}
	}
	c.add(`<line x1="%.1f" x2="%.1[1]f" y1="%g" y2="%g"/>`, left+unit, rowsTop-6, bottom-4)
	c.add(`<text class="value" x="%.1f" y="%g" text-anchor="middle">1 = equal</text>`, left+unit, bottom+10)
}
