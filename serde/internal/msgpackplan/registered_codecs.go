package msgpackplan

import (
	"bytes"
	"io"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/vmihailenco/msgpack/v5"
)

// isRegistered reports whether the application replaced the library's codec for the type of p, with msgpack.Register or
// msgpack.RegisterExt. The library does not expose its registry, so this starts to encode and decode a zero value, and observes
// which functions ask for I/O. Any doubt counts as a registration.
func isRegistered(p *Plan) (registered bool) {
	defer func() { registered = recover() != nil || registered }()
	switch {
	case p.op == opUnsupported:
		return false
	case p.op == opTime:
		return !hasStandardTimeCodec(p)
	case p.op == opPointer && p.elem.op == opTime: // the library registers time.Time itself, which the probe would report
		return !hasStandardTimeCodec(p)
	}
	var writes, reads probe
	_ = msgpack.NewEncoder(&writes).EncodeValue(reflect.New(p.typ.Type).Elem()) // the probe fails all I/O
	_ = msgpack.NewDecoder(&reads).DecodeValue(reflect.New(p.typ.Type).Elem())
	return !writes.called || writes.foreign || !reads.called || reads.foreign
}

// hasStandardTimeCodec compares the library with the plan p for time.Time or *time.Time.
func hasStandardTimeCodec(p *Plan) bool {
	sample := time.Unix(1_700_000_000, 123_456_789).In(time.FixedZone("", 3600))
	in, out := reflect.ValueOf(sample), reflect.New(p.typ.Type).Elem()
	if p.op == opPointer {
		in = reflect.ValueOf(&sample)
	}
	var written bytes.Buffer
	want := appendTime(nil, &sample)
	return msgpack.NewEncoder(&written).EncodeValue(in) == nil && bytes.Equal(written.Bytes(), want) &&
		msgpack.NewDecoder(&written).DecodeValue(out) == nil && sample.Equal(reflect.Indirect(out).Interface().(time.Time))
}

// A probe is a reader and writer that inspects its callers and then fails.
type probe struct {
	called  bool
	foreign bool // a caller is outside the library, or is its adapter for extensions
}

func (p *probe) Write([]byte) (int, error) { return 0, p.inspect() }
func (p *probe) WriteByte(byte) error      { return p.inspect() }
func (p *probe) Read([]byte) (int, error)  { return 0, p.inspect() }
func (p *probe) ReadByte() (byte, error)   { return 0, p.inspect() }
func (p *probe) UnreadByte() error         { return p.inspect() }

var libraryPrefix = reflect.TypeFor[msgpack.Encoder]().PkgPath() + "."

func (p *probe) inspect() error {
	var callers [32]uintptr
	const ownFrames = 3 // runtime.Callers, inspect and the I/O method
	frames := runtime.CallersFrames(callers[:runtime.Callers(ownFrames, callers[:])])
	for p.called = true; ; {
		frame, _ := frames.Next()
		name, inLibrary := strings.CutPrefix(frame.Function, libraryPrefix)
		if !inLibrary || strings.Contains(name, "Ext") {
			p.foreign = p.foreign || !strings.HasSuffix(name, "/msgpackplan.isRegistered")
			return io.ErrClosedPipe
		}
	}
}
