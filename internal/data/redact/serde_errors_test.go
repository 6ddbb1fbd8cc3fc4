package redact

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/serde"
)

type tagged struct {
	Tags  map[string]int
	ByAge map[int]string
}

func TestCauseHidesTheMapKeysOfJSON(t *testing.T) {
	for input, want := range map[string]string{
		`{"Tags": {"ann.lee@example.com": "x"}}`:     "json: cannot unmarshal string into *** of type int",
		`{"Tags": {"of type ann of type\nlee": []}}`: "json: cannot unmarshal array into *** of type int",
		`{"ByAge": {"ann lee": "x"}}`:                "json: cannot unmarshal number into *** of type int",
		`{"Tags": {"ann": 1, "lee": ann}}`:           "invalid character",
	} {
		_, err := serde.JSON[tagged]().Decode([]byte(input))
		require.Contains(t, Cause(err), want)
		require.NotRegexp(t, `\b(ann|lee)\b`, Cause(err))
		require.Equal(t, Cause(err), Cause(errors.New(err.Error())), "a saga stores only the text")
	}
	const truncated = "json: cannot unmarshal string into Go struct field tagged.Tags.an..."
	require.Equal(t, "json: cannot unmarshal string into ***", Literals(truncated))
}

// generated fails as the code of tinylib/msgp does.
type generated struct{}

func (*generated) MarshalMsg(dst []byte) ([]byte, error) { return dst, nil }
func (*generated) UnmarshalMsg([]byte) ([]byte, error)   { return nil, generatedError{} }

type generatedError struct{}

func (generatedError) Error() string   { return "msgp: too few bytes left to read object at Tags/ann" }
func (generatedError) Resumable() bool { return false }

func TestCauseHidesTheMapKeysOfMessagePack(t *testing.T) {
	_, err := serde.MsgPack[generated]().Decode([]byte{0x80})
	require.Contains(t, Full(err), "at Tags/ann")
	require.Regexp(t, `too few bytes left to read object at \*\*\*$`, Cause(err))
}
