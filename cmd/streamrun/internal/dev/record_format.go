package dev

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/cmd/streamrun/internal/cli"
	"github.com/weirstream/weir/internal/query/jsonview"
	"github.com/weirstream/weir/serde"
)

// untyped checks declared lengths and nesting before it decodes.
var untyped = serde.MsgPack[any]()

// formatEncoded formats an encoded key or value for display.
func formatEncoded(encoding string, b []byte) string {
	switch {
	case b == nil:
		return "none"
	case encoding == "int64":
		if n, err := serde.Int64.Decode(b); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case strings.HasPrefix(encoding, "msgpack"):
		if v, err := untyped.Decode(b); err == nil {
			if text, err := jsonview.Marshal(v); err == nil {
				return string(text)
			}
		}
	}
	if inner, windowed := cli.WindowedSerde(encoding); windowed != nil {
		if k, err := windowed.Decode(b); err == nil {
			return formatEncoded(inner, k.Key) + " " + k.Span.String()
		}
	}
	return cli.Printable(b)
}
