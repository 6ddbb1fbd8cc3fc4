package pulsar

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	pulsargo "github.com/apache/pulsar-client-go/pulsar"
	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/bridge/internal/test/servertest"
)

func TestInvalidSettingsAreRejected(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	valid := clusterAt("pulsar://"+server.Listener.Addr().String(), server.URL)
	for _, c := range []struct {
		cluster     Cluster
		topic, want string
	}{
		{valid, "non-persistent://public/default/orders", "use a persistent one"},
		{valid, "", "must have the form"},
		{valid, "default/orders", "must have the form"},
		{valid, "public/../orders", "must have the form"},
		{valid, "a?b#c", "/public/default/a%3Fb%23c/partitions"},
		{clusterAt(valid.Client.URL, valid.Client.URL), "orders", "must be the web service URL"},
		{Cluster{Client: pulsargo.ClientOptions{Authentication: "token"}, AdminURL: server.URL}, "orders", "Authentication is a string"},
	} {
		servertest.RequirePermanent(t, newSink(c.cluster, c.topic).Check(t.Context()), c.want)
		servertest.RequirePermanent(t, From(c.cluster, c.topic, subscription, "out").Open(t.Context(), nil), c.want)
	}
	servertest.RequirePermanent(t, newSink(clusterAt("", server.URL), "orders").Check(t.Context()), "invalid Cluster.Client")
	servertest.RequirePermanent(t, From(valid, "orders", "a/b", "out").Open(t.Context(), nil), "must consist of")
}

func TestAdminRequestsUseTheCredentialsOfTheClient(t *testing.T) {
	owner := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); r.Header.Get("Authorization") != "Bearer right" && user+password != "shopright" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, `{"partitions":2}`)
	})
	check := func(target *httptest.Server, credentials pulsargo.Authentication) error {
		defer target.Close()
		first := httptest.NewTLSServer(http.RedirectHandler(target.URL, http.StatusTemporaryRedirect))
		defer first.Close()
		c := clusterAt("pulsar+ssl://"+first.Listener.Addr().String(), first.URL)
		c.Client.Authentication, c.Client.TLSTrustCertsFilePath = credentials, filepath.Join(t.TempDir(), "ca.pem")
		certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: first.Certificate().Raw})
		require.NoError(t, os.WriteFile(c.Client.TLSTrustCertsFilePath, certificate, 0o600))
		return newSink(c, "orders").Check(t.Context())
	}
	basic, err := pulsargo.NewAuthenticationBasic("shop", "right")
	require.NoError(t, err)
	require.NoError(t, check(httptest.NewTLSServer(owner), basic))
	require.NoError(t, check(httptest.NewTLSServer(owner), pulsargo.NewAuthenticationToken("right")))
	servertest.RequirePermanent(t, check(httptest.NewTLSServer(owner), pulsargo.NewAuthenticationToken("wrong")), "check the credentials")
	require.ErrorContains(t, check(httptest.NewServer(owner), basic), "without TLS")
}
