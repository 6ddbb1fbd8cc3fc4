package route

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/vmihailenco/msgpack/v5"
	"github.com/vmihailenco/msgpack/v5/msgpcode"
)

// Limits on the structure of a message. The largest reply has 10,000 rows of five elements each, and requests nest four deep.
const (
	maxElements = 100_000 // of all arrays together: one byte can stand for a whole struct in memory
	maxNesting  = 16
)

// checkLimits walks a message before it is decoded. The decoder allocates whatever a header declares and recurses without limit,
// and Go can recover from neither running out of memory nor a stack overflow.
func checkLimits(message []byte) error {
	in := bytes.NewReader(message) // an io.ByteScanner, so the decoder does not read ahead
	c := limitChecker{in: in, dec: msgpack.NewDecoder(in)}
	if err := c.value(0); err != nil {
		return fmt.Errorf("invalid MessagePack data at byte %d of %d: %w", len(message)-in.Len(), len(message), err)
	}
	if in.Len() > 0 {
		return fmt.Errorf("%d unexpected bytes follow the end of the query message", in.Len())
	}
	return nil
}

type limitChecker struct {
	in       *bytes.Reader
	dec      *msgpack.Decoder
	elements int
}

func (c *limitChecker) value(depth int) error {
	code, err := c.dec.PeekCode()
	children := 0
	switch {
	case err != nil:
		return io.ErrUnexpectedEOF
	case depth > maxNesting:
		return fmt.Errorf("the query message is nested deeper than %d levels", maxNesting)
	case msgpcode.IsExt(code):
		return errors.New("unexpected MessagePack extension type in the query message")
	case msgpcode.IsString(code), msgpcode.IsBin(code):
		n, err := c.length(c.dec.DecodeBytesLen())
		if err == nil {
			_, err = c.in.Seek(int64(n), io.SeekCurrent)
		}
		return err
	case msgpcode.IsFixedArray(code), code == msgpcode.Array16, code == msgpcode.Array32:
		children, err = c.length(c.dec.DecodeArrayLen())
		if c.elements += children; c.elements > maxElements {
			return fmt.Errorf("the query message has more than %d array elements", maxElements)
		}
	case msgpcode.IsFixedMap(code), code == msgpcode.Map16, code == msgpcode.Map32:
		children, err = c.length(c.dec.DecodeMapLen())
		children *= 2
	default:
		return c.dec.Skip()
	}
	for ; children > 0 && err == nil; children-- {
		err = c.value(depth + 1)
	}
	return err
}

// length rejects a declared length that the rest of the message cannot fill.
func (c *limitChecker) length(n int, err error) (int, error) {
	if err == nil && (n < 0 || n > c.in.Len()) {
		return 0, fmt.Errorf("a MessagePack value's declared length %d exceeds the remaining %d bytes of the query message, so "+
			"the message is corrupt or was not sent by a Weir instance", uint32(n), c.in.Len())
	}
	return n, err
}
