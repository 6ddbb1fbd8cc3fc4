package serde

// Order describes whether a serde preserves the sort order of keys. It matters for range scans, because state stores
// sort by encoded key.
type Order uint8

// Key orders.
const (
	// Unordered means that byte order is deterministic but unrelated to key order: MessagePack, JSON, protobuf and
	// Float64.
	Unordered Order = iota
	// ByBytes means that byte order equals key order: String, Bytes, Bool, UUID and unsigned integers.
	ByBytes
	// Signed means that byte order equals key order, except that negative values sort last: Int32, Int64 and Time.
	Signed
)

// OrderOf reports whether keys encoded by the serde s sort in the same order as the original keys, which range scans
// depend on. A custom serde can declare this with an Order() Order method; the default is [Unordered].
func OrderOf(s any) Order {
	if o, ok := s.(interface{ Order() Order }); ok {
		return o.Order()
	}
	switch Describe(s) {
	case "string", "bytes", "bool", "uuid", "uint32", "uint64":
		return ByBytes
	case "int32", "int64", "time-ms":
		return Signed
	}
	return Unordered
}
