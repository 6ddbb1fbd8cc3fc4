package jsonplan

// Functions that read take the offset of a value and return the offset after it, or declined.
const declined = -1

// at returns src[i], or 0, which is valid nowhere in JSON, if i is out of range or declined.
func at(src []byte, i int) byte {
	if uint(i) < uint(len(src)) {
		return src[i]
	}
	return 0
}

func skipSpace(src []byte, i int) int {
	for uint(i) < uint(len(src)) && src[i] <= ' ' && (src[i] == ' ' || src[i] == '\n' || src[i] == '\t' || src[i] == '\r') {
		i++
	}
	return i
}

func isDigit(c byte) bool { return c-'0' < 10 }

func literal(src []byte, i int, text string) int {
	if i >= 0 && len(src)-i >= len(text) && string(src[i:i+len(text)]) == text {
		return i + len(text)
	}
	return declined
}

// expect consumes white space and the character c.
func expect(src []byte, i int, c byte) int {
	if i = skipSpace(src, i); at(src, i) == c {
		return i + 1
	}
	return declined
}

// enter consumes the start of an array or object, and also its end if it is empty.
func enter(src []byte, i int, opening, closing byte) (next int, more bool) {
	if at(src, i) != opening {
		return declined, false
	}
	if i = skipSpace(src, i+1); at(src, i) == closing {
		return i + 1, false
	}
	return i, true
}

// advance consumes the comma or the closing character after an element.
func advance(src []byte, i int, closing byte) (next int, more bool) {
	switch i = skipSpace(src, i); at(src, i) {
	case ',':
		return i + 1, true
	case closing:
		return i + 1, false
	}
	return declined, false
}

// readDigits reads an unsigned integer. A fraction or exponent that follows is left for the caller, which expects a delimiter.
func readDigits(src []byte, i int) (n uint64, end int) {
	const maxUint64 = "18446744073709551615"
	for end = i; uint(end) < uint(len(src)) && isDigit(src[end]); end++ {
		n = n*10 + uint64(src[end]-'0')
	}
	switch digits := end - i; {
	case digits == 0, digits > 1 && src[i] == '0', digits > len(maxUint64), digits == len(maxUint64) && string(src[i:end]) > maxUint64:
		return 0, declined
	}
	return n, end
}

func skipDigits(src []byte, i int) int {
	if !isDigit(at(src, i)) {
		return declined
	}
	for isDigit(at(src, i)) {
		i++
	}
	return i
}

func skipNumber(src []byte, i int) int {
	if at(src, i) == '-' {
		i++
	}
	if at(src, i) == '0' {
		i++
	} else {
		i = skipDigits(src, i)
	}
	if at(src, i) == '.' {
		i = skipDigits(src, i+1)
	}
	if at(src, i)|0x20 == 'e' {
		if i++; at(src, i) == '+' || at(src, i) == '-' {
			i++
		}
		i = skipDigits(src, i)
	}
	return i
}

func skipString(src []byte, i int) int {
	if at(src, i) != '"' {
		return declined
	}
	i, _ = finishString(src, nextSpecial(src, i+1))
	return i
}

// skipValue validates any value.
func skipValue(src []byte, i, depth int) int {
	if depth > maxDepth {
		return declined
	}
	var more bool
	switch i = skipSpace(src, i); at(src, i) {
	case '"':
		return skipString(src, i)
	case 't':
		return literal(src, i, "true")
	case 'f':
		return literal(src, i, "false")
	case 'n':
		return literal(src, i, "null")
	case '[':
		for i, more = enter(src, i, '[', ']'); more; i, more = advance(src, i, ']') {
			i = skipValue(src, i, depth+1)
		}
		return i
	case '{':
		for i, more = enter(src, i, '{', '}'); more; i, more = advance(src, i, '}') {
			i = skipValue(src, expect(src, skipString(src, skipSpace(src, i)), ':'), depth+1)
		}
		return i
	}
	return skipNumber(src, i)
}
