package stream

// OnDemand is a dummy type constraint that reduces compile time. Callers can ignore it: only one type satisfies it, and
// the compiler infers that type.
//
// Go compiles every ordinary method of a generic type for each instantiation, even if it is unused, but compiles a
// method with its own type parameter only where it is called. This makes builds about four times faster. The drawback
// is that such methods cannot be used as method values: s.Filter(f) compiles, but f := s.Filter does not.
type OnDemand interface{ onDemand }

type onDemand struct{}
