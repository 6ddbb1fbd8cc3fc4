package jsonplan

import (
	"encoding/binary"
	"encoding/json/jsontext"
	"math/bits"
	"strings"
	"unicode/utf8"
)

// Strings are examined eight bytes at a time. In the masks below, the lowest set bit is exact, and higher ones may be spurious.
const (
	ones  = 0x0101010101010101
	highs = 0x8080808080808080
)

// special marks the quotes, backslashes, control characters and non-ASCII bytes of w.
func special(w uint64) uint64 {
	return (w | (w - ones*' ') | ((w ^ ones*'"') - ones) | ((w ^ ones*'\\') - ones)) & highs
}

// specialInHTML marks the characters <, > and & of w, if w is ASCII.
func specialInHTML(w uint64) uint64 {
	return ((((w | ones*2) ^ ones*'>') - ones) | ((w ^ ones*'&') - ones)) & highs
}

// verbatim holds the ASCII characters that are written unescaped.
var verbatim = func() (t [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		t[c] = !strings.ContainsRune(`"\<>&`, c)
	}
	return t
}()

func word[S string | []byte](s S) uint64 {
	_ = s[7]
	return uint64(s[0]) | uint64(s[1])<<8 | uint64(s[2])<<16 | uint64(s[3])<<24 |
		uint64(s[4])<<32 | uint64(s[5])<<40 | uint64(s[6])<<48 | uint64(s[7])<<56
}

// isPlain reports whether s is ASCII and needs no escapes.
func isPlain[S string | []byte](s S) bool {
	if len(s) < 8 {
		for i := range len(s) {
			if !verbatim[s[i]] {
				return false
			}
		}
		return true
	}
	last := word(s[len(s)-8:])
	for ; len(s) > 8; s = s[8:] {
		if w := word(s); special(w)|specialInHTML(w) != 0 {
			return false
		}
	}
	return special(last)|specialInHTML(last) == 0
}

func appendString(dst []byte, s string) []byte {
	if isPlain(s) {
		return append(append(append(dst, '"'), s...), '"')
	}
	return appendEscaped(dst, s)
}

func appendEscaped(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	written := 0
	for i, r := range s {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\ufffd"):
			return nil
		case r < utf8.RuneSelf && !verbatim[r] || r == '\u2028' || r == '\u2029':
			dst = append(dst, s[written:i]...)
			written = i + utf8.RuneLen(r)
			if short := strings.IndexRune("\"\\\b\f\n\r\t", r); short >= 0 {
				dst = append(dst, '\\', `"\bfnrt`[short])
			} else {
				dst = append(dst, '\\', 'u', hex[r>>12], hex[r>>8&15], hex[r>>4&15], hex[r&15])
			}
		}
	}
	return append(append(dst, s[written:]...), '"')
}

// nextSpecial returns the offset of the first special byte from i on, or len(src).
func nextSpecial(src []byte, i int) int {
	for ; i+8 <= len(src); i += 8 {
		if mask := special(binary.LittleEndian.Uint64(src[i:])); mask != 0 {
			return i + bits.TrailingZeros64(mask)/8
		}
	}
	for i < len(src) && src[i] >= ' ' && src[i] < utf8.RuneSelf && src[i] != '"' && src[i] != '\\' {
		i++
	}
	return i
}

func decodeString(src []byte, i int, s *string) int {
	if at(src, i) == '"' {
		for end := i + 1; end+8 <= len(src); end += 8 {
			if mask := special(binary.LittleEndian.Uint64(src[end : end+8])); mask != 0 {
				if end += bits.TrailingZeros64(mask) / 8; src[end] != '"' {
					break
				}
				*s = string(src[i+1 : end])
				return end + 1
			}
		}
	}
	text, end, _ := readString(src, i)
	*s = string(text)
	return end
}

// readString returns the contents of the string at i, which may be part of src, and its end. It is plain if it is unescaped ASCII.
func readString(src []byte, i int) (text []byte, end int, plain bool) {
	if at(src, i) != '"' {
		return nil, declined, false
	}
	if end = nextSpecial(src, i+1); at(src, end) == '"' {
		return src[i+1 : end : end], end + 1, true
	}
	end, escaped := finishString(src, end)
	if end == declined {
		return nil, declined, false
	}
	if text = src[i+1 : end-1 : end-1]; !escaped && utf8.Valid(text) {
		return text, end, false
	}
	text, err := jsontext.AppendUnquote(make([]byte, 0, len(text)), src[i:end])
	if err != nil {
		return nil, declined, false
	}
	return text, end, false
}

// finishString validates the rest of a string from i on, apart from its UTF-8, and returns its end.
func finishString(src []byte, i int) (end int, escaped bool) {
	for {
		switch c := at(src, i); {
		case c == '"':
			return i + 1, escaped
		case c < ' ':
			return declined, false
		case c >= utf8.RuneSelf:
			i++
		case c != '\\':
			i = nextSpecial(src, i)
		case strings.IndexByte(`"\/bfnrt`, at(src, i+1)) >= 0:
			i, escaped = i+2, true
		case at(src, i+1) == 'u' && isHex(at(src, i+2)) && isHex(at(src, i+3)) && isHex(at(src, i+4)) && isHex(at(src, i+5)):
			i, escaped = i+6, true
		default:
			return declined, false
		}
	}
}

func isHex(c byte) bool { return isDigit(c) || c|0x20-'a' < 6 }
