package format

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/serde"
	"github.com/weirstream/weir/streamsql/internal/plan"
)

func TestCredentialsReachTheRegistryButNoError(t *testing.T) {
	r := srfake.New(srfake.WithAuth("Basic " + base64.StdEncoding.EncodeToString([]byte("secret:secret/1"))))
	defer r.Close()
	open := func(url string) (prepared, decoded error) {
		t.Setenv(RegistryVariable, strings.Replace(url, "HOST", strings.TrimPrefix(r.URL(), "http://"), 1))
		s := jsonSubject(plan.Avro)
		_, decoded = s.decode([]byte{0, 0, 0, 0, 1})
		return s.Prepare(t.Context(), serde.Use{Topic: "t"}), decoded
	}
	requireFailure := func(url string) {
		prepared, decoded := open(url)
		require.Error(t, prepared, url)
		require.ErrorAs(t, decoded, new(*serde.TemporaryError), url)
		require.NotContains(t, prepared.Error()+decoded.Error(), "secret")
	}
	const valid = "http://secret:secret%2F1@HOST/"
	prepared, _ := open(valid)
	require.NoError(t, prepared)
	for _, url := range []string{
		"", "http://secret:secret@HOST", "secret:secret@HOST", "http://secret:%secret@HOST", "http://HOST/secret@b", "http://HOST?secret",
	} {
		requireFailure(url)
	}
	r.Intercept(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	requireFailure(valid)
}

func TestResponseWithoutABodyIsExplained(t *testing.T) {
	for status, want := range map[int]string{
		http.StatusUnauthorized: "(HTTP 401 Unauthorized); check the credentials in " + RegistryVariable,
		http.StatusNotFound:     "(HTTP 404 Not Found)", // of a proxy, which says nothing about the schema
		http.StatusBadGateway:   "(HTTP 502 Bad Gateway)",
	} {
		r := srfake.New()
		t.Cleanup(r.Close)
		r.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
			w.WriteHeader(status)
			return true
		})
		t.Setenv(RegistryVariable, r.URL())
		s := jsonSubject(plan.Avro)
		require.ErrorContains(t, s.Prepare(t.Context(), serde.Use{Topic: "t"}), want)
		_, err := s.decode([]byte{0, 0, 0, 0, 1})
		require.ErrorAs(t, err, new(*serde.TemporaryError))
	}
}
