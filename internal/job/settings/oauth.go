package settings

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// tokenSource fetches OAuth tokens with the client credentials grant (RFC 6749, section 4.4) and caches them for all
// connections.
type tokenSource struct {
	from clientcredentials.Config

	mu    sync.Mutex
	last  *oauth2.Token
	renew time.Time // when to refresh the token; mu guards last and renew
}

// tokenTimeout bounds a request to the token endpoint.
const tokenTimeout = 10 * time.Second

func newTokenSource(address, id, secret, scopes string) (*tokenSource, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, fmt.Errorf("%q is not a valid URL; expected one such as https://login.example.com/oauth2/token", address)
	}
	return &tokenSource{from: clientcredentials.Config{
		ClientID: id, ClientSecret: secret, TokenURL: address, Scopes: strings.Fields(scopes),
	}}, nil
}

func (t *tokenSource) mechanism() sasl.Mechanism { return oauth.Oauth(t.auth) }

// auth returns a token. Connections reauthenticate at 95% of the token's lifetime, so auth refreshes it at 80%. If the
// refresh fails, the cached token is used until it expires.
func (t *tokenSource) auth(ctx context.Context) (oauth.Auth, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := time.Now(); t.last == nil || !now.Before(t.renew) {
		ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
		defer cancel()
		got, err := t.from.Token(ctx)
		switch {
		case err == nil:
			t.last, t.renew = got, now.Add(got.Expiry.Sub(now)*4/5) // a token without an expiry is not reused
		case t.last == nil || !now.Before(t.last.Expiry):
			return oauth.Auth{}, fmt.Errorf("cannot fetch an OAuth token from %s: %w", t.from.TokenURL, err)
		}
	}
	return oauth.Auth{Token: t.last.AccessToken}, nil
}
