package route

import (
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/test/kit/fuzztest"
)

func TestParseAddress(t *testing.T) {
	listener := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4711} // for port 0
	for given, want := range map[[2]string][2]string{
		{":8090", ""}:                  {"127.0.0.1:8090", "127.0.0.1:4711"},
		{"10.0.0.7:0", ""}:             {"10.0.0.7:0", "127.0.0.1:4711"},
		{"0.0.0.0:8090", "10.0.0.7"}:   {"0.0.0.0:8090", "10.0.0.7:4711"},
		{"0.0.0.0:8090", "10.0.0.7:9"}: {"0.0.0.0:8090", "10.0.0.7:9"},
		{"[::]:8090", "fd00::7"}:       {"[::]:8090", "[fd00::7]:4711"},
		{"[::]:8090", "[fd00::7]:9"}:   {"[::]:8090", "[fd00::7]:9"},
		{":8090", "pod-0.words"}:       {"127.0.0.1:8090", "pod-0.words:4711"},
	} {
		a, err := ParseAddress(given[0], given[1])
		require.NoError(t, err, given)
		require.Equal(t, want, [2]string{a.Listen, a.Advertised(listener)}, given)
	}
	for _, given := range [][2]string{{"8090", ""}, {"", ""}, {":http", ""}, {":99999", ""}, {"0.0.0.0:1", ""}, {"[::]:1", ""},
		{":1", ":9"}, {":1", "a:b"}, {":1", "[fd00::7"}} {
		_, err := ParseAddress(given[0], given[1])
		require.Error(t, err, given)
	}
	require.True(t, IsLocal("127.0.0.1:1") && IsLocal("[::1]:1") && IsLocal("localhost:1") && IsLocal("localhost") && IsLocal("[::1]"))
	require.False(t, IsLocal("10.0.0.7:1") || IsLocal("pod-0:1") || IsLocal("localhost.example") || IsLocal(""))
	for given, want := range map[[2]string]bool{{":1", ""}: true, {":1", "pod-0"}: false, {"10.0.0.7:1", ""}: false} {
		a, err := ParseAddress(given[0], given[1])
		require.NoError(t, err)
		require.Equal(t, want, a.OnlyLocal(), given)
	}
}

// The input is the two addresses, separated by a space. Nothing listens on them.
func FuzzAddress(f *testing.F) {
	listener := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 8090}
	fuzztest.Decoder(f, func(t *testing.T, data []byte) {
		listen, advertised, _ := strings.Cut(string(data), " ")
		if a, err := ParseAddress(listen, advertised); err == nil {
			again, err := ParseAddress(a.Listen, a.Advertised(listener))
			require.NoError(t, err)
			require.Equal(t, []string{a.Listen, a.Advertised(listener)}, []string{again.Listen, again.Advertised(listener)})
		}
	}, []byte(":0"), []byte("0.0.0.0:8090 pod.example"), []byte("[::]:8090 [::1]:9000"), []byte("localhost:1 ::1"))
}
