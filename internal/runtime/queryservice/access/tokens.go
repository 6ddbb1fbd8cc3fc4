package access

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
	"unicode"
)

// Limits on the length of a token. The lower one rules out tokens that are easy to guess.
const minTokenBytes, maxTokenBytes = 16, 4096

// splitTokens returns the tokens in text, which are separated by commas or white space.
func splitTokens(text string) []string {
	if text == "" {
		return nil
	}
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// checkTokens validates tokens without quoting them.
func checkTokens(tokens []string) error {
	for i, token := range tokens {
		invalid := strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' })
		if invalid || len(token) < minTokenBytes || len(token) > maxTokenBytes {
			return fmt.Errorf("token %d must have %d to %d printable ASCII characters other than space and comma; "+
				"generate one with: openssl rand -hex 32", i+1, minTokenBytes, maxTokenBytes)
		}
	}
	return nil
}

func readTokens(file string) ([]string, error) {
	text, err := readFile(file)
	if err != nil {
		return nil, err
	}
	tokens := splitTokens(string(text))
	if len(tokens) == 0 {
		return nil, fmt.Errorf("%s contains no token", file)
	}
	return tokens, prefix(file, checkTokens(tokens))
}

// containsToken reports whether given is one of tokens. Its duration does not reveal how much of a token matched.
func containsToken(tokens []string, given string) bool {
	sum, found := sha256.Sum256([]byte(given)), 0
	for _, token := range tokens {
		want := sha256.Sum256([]byte(token))
		found |= subtle.ConstantTimeCompare(sum[:], want[:])
	}
	return found == 1
}
