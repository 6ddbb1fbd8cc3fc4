package fileimport

import (
	"encoding/csv"
	"slices"
	"strings"
)

// headSize is the number of leading bytes used to detect a file's format and layout.
const headSize = 64 << 10

// A layout describes the separator and header position of a CSV file.
type layout struct {
	separator rune
	above     int    // lines above the header
	title     string // text of the first of those lines
	header    int    // line of a header that repeats the user-supplied column names, or 0
	score     int
}

// detectLayout tries the common separators. It prefers the one that yields the expected column names, and otherwise the
// one that yields the most columns. known lists the job's field names.
func detectLayout(head string, isWhole bool, s Spec, known []string) layout {
	if !isWhole {
		head = head[:strings.LastIndexByte(head, '\n')+1]
	}
	l := layout{separator: s.Separator, score: -1}
	if first, rest, _ := strings.Cut(head, "\n"); strings.HasPrefix(first, "sep=") && len(strings.TrimSpace(first)) <= 5 { // Excel
		if l.separator = ','; strings.TrimRight(first, "\r\n") != "sep=" {
			l.separator = rune(first[4])
		}
		inner := s
		inner.Separator = l.separator
		l = detectLayout(rest, true, inner, known)
		l.above++
		return l
	}
	candidates := []rune{',', ';', '\t', '|'}
	if l.separator != 0 {
		candidates = []rune{l.separator}
	}
	for _, separator := range candidates {
		if try := scoreLayout(separator, head, s, known); try.score > l.score {
			l = try
		}
	}
	return l
}

// scoreLayout locates the header, assuming the given separator, and scores how plausible the result is.
func scoreLayout(separator rune, head string, s Spec, known []string) layout {
	r := csv.NewReader(strings.NewReader(head))
	r.Comma, r.FieldsPerRecord, r.LazyQuotes = separator, -1, true
	var rows [][]string
	var lines []int
	widths := map[int]int{}
	for len(rows) < 100 {
		cells, err := r.Read()
		if err != nil {
			break
		}
		line, _ := r.FieldPos(0)
		rows, lines = append(rows, cells), append(lines, line)
		widths[len(cells)]++
	}
	width := 1
	for w, n := range widths {
		if n > widths[width] || n == widths[width] && w > width {
			width = w
		}
	}
	best := layout{separator: separator, score: min(width, 50)}
	if separator == ',' && width > 1 && len(widths) == 1 {
		best.score = 60 // standard CSV: treat other candidate separators as field content
	}
	if s.Columns != nil {
		if width != len(s.Columns) {
			best.score = 0
		}
		if len(rows) > 0 && len(s.Columns) > 1 && slices.EqualFunc(rows[0], s.Columns, sameName) { // a single match could be data
			best.header = lines[0]
		}
		return best
	}
	at := 0
	for i, cells := range rows[:min(len(rows), 50)] {
		score := min(len(cells), 50)
		for _, c := range cells {
			if slices.ContainsFunc(nonEmpty(s.Key, s.Time), func(k string) bool { return sameName(k, c) }) {
				score += 10_000
			}
			if slices.ContainsFunc(known, func(k string) bool { return sameName(k, c) }) {
				score += 100
			}
		}
		if score >= 100 && score > best.score {
			best.score, at = score, i
		}
	}
	if best.score < 100 { // no known names: use the first mostly filled row of the most common width
		at = max(slices.IndexFunc(rows, func(cells []string) bool { return len(cells) == width && countNonEmpty(cells) > width/2 }), 0)
	}
	if at > 0 {
		best.above, best.title = lines[at]-1, strings.Join(nonEmpty(rows[0]...), " ")
	}
	return best
}

func countNonEmpty(cells []string) (n int) {
	for _, c := range cells {
		if strings.TrimSpace(c) != "" {
			n++
		}
	}
	return n
}
