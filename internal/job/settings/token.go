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

// tokens are fetched with a client's id and secret (RFC 6749, section 4.4), and
// shared by all connections.
type tokens struct {
	from clientcredentials.Config

	mu    sync.Mutex
	last  *oauth2.Token
	renew time.Time // when to fetch another
}

// tokenPatience is how long a token server may take.
const tokenPatience = 10 * time.Second

func newTokens(address, id, secret, scopes string) (*tokens, error) {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, fmt.Errorf("%q is no URL, such as https://login.example.com/oauth2/token", address)
	}
	return &tokens{from: clientcredentials.Config{
		ClientID: id, ClientSecret: secret, TokenURL: address, Scopes: strings.Fields(scopes),
	}}, nil
}

func (t *tokens) mechanism() sasl.Mechanism { return oauth.Oauth(t.auth) }

// auth returns a token. Connections log in again when 95 % of its life are over, so
// another is fetched before that; while none can be had, the last does until it expires.
func (t *tokens) auth(ctx context.Context) (oauth.Auth, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now := time.Now(); t.last == nil || !now.Before(t.renew) {
		ctx, cancel := context.WithTimeout(ctx, tokenPatience)
		defer cancel()
		got, err := t.from.Token(ctx)
		switch {
		case err == nil:
			t.last, t.renew = got, now.Add(got.Expiry.Sub(now)*4/5) // at once, if it does not say how long it lives
		case t.last == nil || !now.Before(t.last.Expiry):
			return oauth.Auth{}, fmt.Errorf("no token from %s: %w", t.from.TokenURL, err)
		}
	}
	return oauth.Auth{Token: t.last.AccessToken}, nil
}
