package shape

// Present returns a stored shape without its dropped fields.
func (s Shape) Present() Shape {
	s.Fields = s.root().present().Fields
	if s.Exact != nil {
		s.Exact = new(s.Exact.present())
	}
	return s
}

// HasDropped reports whether rows of a stored shape may still have a field that was dropped.
func (s Shape) HasDropped() bool { return !s.exact().equal(s.exact().present()) }

func (f Field) present() Field {
	var kept []Field
	for _, inner := range f.Fields {
		if !inner.Dropped {
			kept = append(kept, inner.present())
		}
	}
	f.Fields = kept
	return f
}
