package console

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/cmd/streamrun/internal/monitor"
	"github.com/weirstream/weir/examples/wordcount"
)

func TestHandlerServesOnlyLocalReads(t *testing.T) {
	h := Handler(&monitor.Monitor{Topology: described(t, wordcount.Topology())}, "")
	for _, c := range []struct {
		method, url, site string
		want              int
	}{
		{"GET", "http://localhost:8070/", "", http.StatusOK},
		{"GET", "http://127.0.0.1:8070/", "cross-site", http.StatusOK}, // a link to the page
		{"GET", "http://[::1]:8070/api/job", "same-origin", http.StatusOK},
		{"GET", "http://localhost:8070/api/savepoints", "none", http.StatusOK},
		{"GET", "http://example.com:8070/", "", http.StatusForbidden},
		{"GET", "http://localhost.example.com/api/job", "same-origin", http.StatusForbidden},
		{"GET", "http://localhost:8070/api/job", "cross-site", http.StatusForbidden},
		{"GET", "http://localhost:8070/api/job", "same-site", http.StatusForbidden},
		{"POST", "http://localhost:8070/api/job", "", http.StatusMethodNotAllowed},
		{"GET", "http://localhost:8070/assets/", "", http.StatusNotFound},
		{"GET", "http://localhost:8070/api/rows", "", http.StatusBadRequest},
		{"GET", "http://localhost:8070/api/why?store=counts&key=a&time=soon", "", http.StatusBadRequest},
	} {
		r, w := httptest.NewRequest(c.method, c.url, nil), httptest.NewRecorder()
		r.Header.Set("Sec-Fetch-Site", c.site)
		h.ServeHTTP(w, r)
		require.Equal(t, c.want, w.Code, "%+v", c)
		require.True(t, strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'; script-src 'self';"))
	}
}

func TestHandlerServesEveryAssetAndNoneNamesAnotherHost(t *testing.T) {
	h := Handler(&monitor.Monitor{Topology: described(t, wordcount.Topology())}, "")
	files, err := fs.ReadDir(assets, "assets")
	require.NoError(t, err)
	for _, f := range files {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "http://localhost/"+strings.TrimPrefix(f.Name(), "index.html"), nil))
		require.Equal(t, http.StatusOK, w.Code, f.Name())
		require.NotContains(t, strings.ReplaceAll(w.Body.String(), "http://www.w3.org/2000/svg", ""), "://", f.Name())
	}
}

func TestCheckAddressAcceptsOnlyLoopback(t *testing.T) {
	for address, ok := range map[string]bool{
		"localhost:8070": true, "127.0.0.1:0": true, "[::1]:0": true,
		":8070": false, "0.0.0.0:0": false, "example.com:80": false, "localhost": false,
	} {
		require.Equal(t, ok, CheckAddress(address) == nil, address)
	}
}
