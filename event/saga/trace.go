package saga

import "github.com/weirstream/weir/stream"

// maxTraceBytes limits each header. It is the length that W3C Trace Context requires to be propagated.
const maxTraceBytes = 512

// A trace is a W3C trace context. The MessagePack names are a stored format.
type trace struct {
	Parent []byte `msgpack:"p,omitempty" json:"-"`
	State  []byte `msgpack:"s,omitempty" json:"-"`
}

func traceOf(h stream.Headers) trace {
	get := func(name string) []byte {
		if value := h.Get(name); len(value) <= maxTraceBytes {
			return value
		}
		return nil
	}
	return trace{get("traceparent"), get("tracestate")}
}

func (t trace) appendHeaders(h stream.Headers) stream.Headers {
	if t.Parent != nil {
		h = append(h, stream.Header{Key: "traceparent", Value: t.Parent})
	}
	if t.State != nil {
		h = append(h, stream.Header{Key: "tracestate", Value: t.State})
	}
	return h
}

// traceHeaders returns the W3C trace context in h.
func traceHeaders(h stream.Headers) stream.Headers { return traceOf(h).appendHeaders(nil) }
