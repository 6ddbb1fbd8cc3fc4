package main

import (
	"fmt"
	"time"
)

// slope is by how much values grow in an hour, by least squares, and mean is what they are on average.
func slope(at []time.Duration, values []float64) (perHour, mean float64) {
	n := float64(len(at))
	if n == 0 {
		return 0, 0
	}
	middle := 0.0
	for i, t := range at {
		middle += t.Hours() / n
		mean += values[i] / n
	}
	both, spread := 0.0, 0.0
	for i, t := range at {
		d := t.Hours() - middle
		both += d * (values[i] - mean)
		spread += d * d
	}
	if spread == 0 {
		return 0, mean
	}
	return both / spread, mean
}

// slopes writes by how much what each instance took has grown.
func (r *reporter) slopes(all []series) {
	w := r.tables
	fmt.Fprintf(w, "%d tasks with %d MB of state each, %.0f records a second; for %v, a fourth instance came and went every %v\n\n",
		r.tasks, r.state/1e6, r.rate, r.steady, 2*comeEvery)
	fmt.Fprint(w, "| of an instance | on average | growth in an hour |\n|---|--:|--:|\n")
	for i, name := range measures {
		for _, s := range all {
			rest := s.settled()
			growth, mean := slope(rest.at, rest.values[i])
			fmt.Fprintf(w, "| %s, %s | %.0f | %+.1f |\n", name, s.instance, mean, growth)
		}
	}
}
