package describe

import (
	"fmt"
	"html"
	"io"
	"strings"
)

// Sizes of the drawing, in pixels.
const (
	boxHeight = 44
	gapX      = 24
	gapY      = 34
	margin    = 28
	charWidth = 7.2 // width of the widest common letters in the font
	minWidth  = 110
)

// A box is an operator or a topic in the drawing.
type box struct {
	lines []string
	class string // css: op, store or topic
	layer int
	x, y  float64 // center
	width float64
}

// SVG writes the topology as a standalone SVG diagram, with one frame per sub-topology and records flowing downwards.
func (t *Topology) SVG(w io.Writer) error {
	d := drawing{topics: map[string]*box{}, ops: map[int]*box{}}
	for _, s := range t.Subs {
		d.place(s, fmt.Sprintf("sub-topology %d", s.ID))
	}
	if len(t.Globals) > 0 {
		d.place(Sub{Operators: t.Globals}, globalTitle)
	}
	for _, s := range t.Subs {
		for _, o := range s.Operators {
			for _, g := range o.Globals {
				d.edges = append(d.edges, edge{d.ops[g], d.ops[o.ID], "edge look"})
			}
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%.0f" height="%.0f" viewBox="0 0 %.0f %.0f" role="img"
 aria-label="%s">
<style>
text{font:12px ui-sans-serif,system-ui,sans-serif;text-anchor:middle;fill:#1b2733}
.frame{fill:#f5f7fa;stroke:#b8c4d0}.frame-title{fill:#5b6b7b;text-anchor:start}
.op{fill:#fff;stroke:#51647a}.store{fill:#fff4d6;stroke:#b58a1b}.topic{fill:#dff0ea;stroke:#2e7d68}
.edge{fill:none;stroke:#51647a;marker-end:url(#arrow)}.look{stroke-dasharray:4 3}
</style>
<defs><marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" orient="auto">
<path d="M0 0L8 4L0 8z" fill="#51647a"/></marker></defs>
<rect width="100%%" height="100%%" fill="#fff"/>
`, d.width, d.height, d.width, d.height, html.EscapeString("topology of "+t.App))
	for _, f := range d.frames {
		b.WriteString(f)
	}
	for _, e := range d.edges {
		e.draw(&b)
	}
	for _, x := range d.boxes {
		x.draw(&b)
	}
	b.WriteString("</svg>\n")
	_, err := io.WriteString(w, b.String())
	return err
}

// drawing holds the positioned boxes and edges of a diagram.
type drawing struct {
	width, height float64
	topics        map[string]*box
	ops           map[int]*box
	boxes         []*box
	edges         []edge
	frames        []string
}

type edge struct {
	from, to *box
	class    string // css
}

// place lays out a sub-topology to the right of the previous ones and below its input topics.
func (d *drawing) place(s Sub, title string) {
	var own []*box
	add := func(x *box) *box { own = append(own, x); return x }
	topic := func(name string, layer int) *box {
		if x := d.topics[name]; x != nil {
			return x
		}
		x := add(&box{lines: []string{name}, class: "topic", layer: layer})
		d.topics[name] = x
		return x
	}
	for _, o := range s.Operators {
		x := &box{lines: label(o), class: "op"}
		if o.Store != nil || o.Kind == database {
			x.class = "store"
		}
		if o.reads() {
			from := topic(o.Topic, 0)
			x.layer = from.layer + 1
			d.edges = append(d.edges, edge{from, x, "edge"})
		}
		for _, p := range o.Parents {
			x.layer = max(x.layer, d.ops[p].layer+1)
			d.edges = append(d.edges, edge{d.ops[p], x, "edge"})
		}
		d.ops[o.ID] = add(x)
		if o.writes() {
			d.edges = append(d.edges, edge{x, topic(o.Topic, x.layer+1), "edge"})
		}
	}
	d.arrange(own, title)
}

// arrange positions the boxes of a sub-topology and adds its frame.
func (d *drawing) arrange(own []*box, title string) {
	layers := map[int][]*box{}
	widest, top, bottom := 0.0, -1, 0
	for _, x := range own {
		x.width = minWidth
		for _, line := range x.lines {
			x.width = max(x.width, float64(len(line))*charWidth+16)
		}
		layers[x.layer] = append(layers[x.layer], x)
	}
	for layer, list := range layers {
		widest = max(widest, rowWidth(list))
		for _, x := range list {
			if x.class == "topic" {
				continue
			}
			if top < 0 || layer < top {
				top = layer
			}
			bottom = max(bottom, layer)
		}
	}
	left := d.width + margin
	for layer, list := range layers {
		x := left + gapX + (widest-rowWidth(list))/2
		for _, b := range list {
			b.x, b.y = x+b.width/2, layerY(layer)
			x += b.width + gapX
		}
		d.height = max(d.height, layerY(layer)+boxHeight/2+margin)
	}
	d.boxes = append(d.boxes, own...)
	y := layerY(top) - boxHeight/2 - 22
	d.frames = append(d.frames, fmt.Sprintf(
		`<rect class="frame" x="%.1f" y="%.1f" width="%.1f" height="%.1f" rx="8"/>`+
			`<text class="frame-title" x="%.1f" y="%.1f">%s</text>`+"\n",
		left, y, widest+2*gapX, layerY(bottom)+boxHeight/2+12-y, left+10, y+15, html.EscapeString(title)))
	d.width = left + widest + 2*gapX + margin
}

func layerY(layer int) float64 { return margin + 20 + float64(layer)*(boxHeight+gapY) + boxHeight/2 }

func rowWidth(list []*box) float64 {
	sum := -float64(gapX)
	for _, x := range list {
		sum += x.width + gapX
	}
	return sum
}

func (x *box) draw(b *strings.Builder) {
	radius := 4
	if x.class == "topic" {
		radius = boxHeight / 2
	}
	fmt.Fprintf(b, `<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%d" rx="%d"/>`,
		x.class, x.x-x.width/2, x.y-boxHeight/2, x.width, boxHeight, radius)
	y := x.y + 4 - float64(len(x.lines)-1)*8
	for _, line := range x.lines {
		fmt.Fprintf(b, `<text x="%.1f" y="%.1f">%s</text>`, x.x, y, html.EscapeString(line))
		y += 16
	}
	b.WriteByte('\n')
}

func (e edge) draw(b *strings.Builder) {
	x1, y1, x2, y2 := e.from.x, e.from.y+boxHeight/2, e.to.x, e.to.y-boxHeight/2
	bend := max((y2-y1)/2, 18)
	fmt.Fprintf(b, `<path class="%s" d="M%.1f %.1fC%.1f %.1f %.1f %.1f %.1f %.1f"/>`+"\n", e.class, x1, y1, x1, y1+bend, x2, y2-bend, x2, y2)
}
