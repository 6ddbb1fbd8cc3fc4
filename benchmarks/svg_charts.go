package main

import (
	"fmt"
	"math"
	"strings"
)

// Chart dimensions in pixels.
const (
	chartWidth, chartHeight = 640, 360
	marginLeft, marginRight = 64, 24
	marginTop, marginBottom = 40, 52
)

// draw returns an SVG line chart with a logarithmic x axis and a linear y axis that starts at zero.
func draw(title, label string, xs, ys []float64) string {
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-family="sans-serif" font-size="12">`+"\n",
		chartWidth, chartHeight)
	fmt.Fprintf(&b, `<rect width="100%%" height="100%%" fill="white"/><text x="%d" y="22" font-size="14">%s</text>`+"\n", marginLeft, title)
	if len(xs) > 0 {
		plot(&b, label, xs, ys)
	}
	b.WriteString("</svg>\n")
	return b.String()
}

func plot(b *strings.Builder, label string, xs, ys []float64) {
	const wide, high, floor = chartWidth - marginLeft - marginRight, chartHeight - marginTop - marginBottom, chartHeight - marginBottom
	top, first := 1.0, math.Log(xs[0])
	for _, y := range ys {
		top = max(top, y)
	}
	step := math.Pow(10, math.Floor(math.Log10(top)))
	if top/step < 3 {
		step /= 2
	}
	top = math.Ceil(top/step) * step
	across := max(math.Log(xs[len(xs)-1])-first, 1e-9)
	at := func(i int) (x, y float64) {
		return marginLeft + wide*(math.Log(xs[i])-first)/across, floor - high*ys[i]/top
	}
	for y := 0.0; y <= top*1.001; y += step {
		py := floor - high*y/top
		fmt.Fprintf(b, `<path d="M%d %.1fH%d" stroke="#ddd"/><text x="%d" y="%.1f" text-anchor="end">%g</text>`+"\n",
			marginLeft, py, chartWidth-marginRight, marginLeft-8, py+4, y)
	}
	path := ""
	for i := range xs {
		x, y := at(i)
		path += fmt.Sprintf("%c%.1f %.1f", "ML"[min(i, 1)], x, y)
		fmt.Fprintf(b, `<circle cx="%.1f" cy="%.1f" r="3.5" fill="#0a6"/><text x="%.1f" y="%d" text-anchor="middle">%s</text>`+"\n",
			x, y, x, floor+18, abbreviate(xs[i]))
		fmt.Fprintf(b, `<text x="%.1f" y="%.1f" text-anchor="middle" fill="#555">%.0f</text>`+"\n", x, y-9, ys[i])
	}
	fmt.Fprintf(b, `<path d="%s" fill="none" stroke="#0a6" stroke-width="2"/><text x="%d" y="%d" text-anchor="middle">%s</text>`+"\n",
		path, marginLeft+wide/2, floor+40, label)
}

// abbreviate formats x with a k or M suffix.
func abbreviate(x float64) string {
	switch {
	case x >= 1e6:
		return fmt.Sprintf("%gM", x/1e6)
	case x >= 1e3:
		return fmt.Sprintf("%gk", x/1e3)
	}
	return fmt.Sprintf("%g", x)
}
