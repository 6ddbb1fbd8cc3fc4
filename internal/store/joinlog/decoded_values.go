package joinlog

// recentPages is the number of newest pages whose rows keep a decoded value without having been used. Most first
// matches follow soon, and older values would only burden the garbage collector.
const recentPages = 32

// Decoded returns the value that SetDecoded attached to the row, or nil if it was dropped.
func (r Row) Decoded() any {
	if r.i < len(r.page.decoded) {
		return r.page.decoded[r.i]
	}
	return nil
}

// decodedSize estimates the memory used by the row's decoded value.
func (r Row) decodedSize() int64 { return 64 + 2*int64(len(r.Value())) }

// SetDecoded attaches a decoded value to a row, or detaches it if v is nil.
func (l *Log) SetDecoded(r Row, v any) {
	p, change := r.page, int64(0)
	if r.Decoded() != nil {
		change -= r.decodedSize()
	} else if v == nil {
		return
	}
	if v != nil {
		change += r.decodedSize()
	}
	if missing := cap(p.entries) - len(p.decoded); r.i >= len(p.decoded) {
		p.decoded = append(p.decoded, make([]any, missing)...)
		change += 16 * int64(missing)
	}
	p.decoded[r.i] = v
	p.decodedBytes += change
	l.decodedBytes += change
}

// DecodedBytes returns the part of Bytes that decoded values use.
func (l *Log) DecodedBytes() int64 { return l.decodedBytes }

// DropDecoded drops decoded values, oldest first, until n bytes are freed or none is left.
func (l *Log) DropDecoded(n int64) {
	before := l.decodedBytes
	for i := 0; i < len(l.pages) && l.decodedBytes > 0 && before-l.decodedBytes < n; i++ {
		l.dropDecoded(l.pages[i])
	}
}

func (l *Log) dropDecoded(p *page) {
	l.decodedBytes -= p.decodedBytes
	p.decoded, p.decodedBytes = nil, 0
}

// dropStaleDecoded drops the unused values of the page that is no longer recent.
func (l *Log) dropStaleDecoded() {
	if len(l.pages) <= recentPages {
		return
	}
	p, inUse := l.pages[len(l.pages)-1-recentPages], false
	for i, v := range p.decoded {
		switch r := (Row{p, i}); {
		case v == nil:
		case r.Has(Used):
			inUse = true
		default:
			l.SetDecoded(r, nil)
		}
	}
	if !inUse {
		l.dropDecoded(p)
	}
}
