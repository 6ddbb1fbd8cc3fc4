package serde

// WindowBytes returns the length of the window suffix in keys encoded by s: 8 for [TimeWindowed], 12 for
// [StoreWindowed], 16 for [Windowed] and 0 for other serdes. Kafka Streams partitions windowed keys by the bytes before
// this suffix.
func WindowBytes(s any) int {
	if w, ok := s.(interface{ windowBytes() int }); ok {
		return w.windowBytes()
	}
	return 0
}

func (s *timeWindowed[K]) windowBytes() int { return 8 }
func (s *windowed[K]) windowBytes() int     { return 16 }
