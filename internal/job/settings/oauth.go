package settings

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// extensionKey is the syntax of a SASL extension's name (RFC 7628, section 3.1).
var extensionKey = regexp.MustCompile(`^[A-Za-z]+$`)

// oauthBearer returns the OAUTHBEARER mechanism.
func (v Values) oauthBearer() (sasl.Mechanism, error) {
	extensions := v.Pairs("sasl-extensions")
	for key, value := range extensions {
		if !extensionKey.MatchString(key) || key == "auth" || value == "" || strings.ContainsFunc(value, unicode.IsControl) {
			return nil, fmt.Errorf("%s: sasl-extensions: %q is invalid: a name has only letters and is not auth, and a value "+
				"is printable and not empty", v["sasl-extensions"].Origin, key)
		}
	}
	token, err := v.oauthToken()
	if err != nil {
		return nil, err
	}
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		auth, err := token(ctx)
		auth.Extensions = extensions
		return auth, err
	}), nil
}

// oauthToken returns the function that supplies tokens, from a file or from a token endpoint.
func (v Values) oauthToken() (func(context.Context) (oauth.Auth, error), error) {
	id, secret, address, file := v.Text("sasl-user"), v.Text("sasl-password"), v.Text("sasl-token-url"), v.Text("sasl-token-file")
	switch {
	case (address == "") == (file == ""):
		return nil, fmt.Errorf("%s: sasl=oauthbearer needs either sasl-token-url or sasl-token-file", v["sasl"].Origin)
	case file != "" && id+secret+v.Text("sasl-scope") != "":
		return nil, fmt.Errorf("%s: sasl-user, sasl-password and sasl-scope have no effect with sasl-token-file; remove them",
			v["sasl-token-file"].Origin)
	case file != "":
		f := &tokenFile{file: file}
		if _, err := f.get(); err != nil {
			return nil, fmt.Errorf("%s: sasl-token-file: %w", v["sasl-token-file"].Origin, err)
		}
		return func(context.Context) (oauth.Auth, error) {
			token, err := f.get()
			return oauth.Auth{Token: token}, err
		}, nil
	case id == "" || secret == "":
		return nil, fmt.Errorf("%s: sasl needs sasl-user and sasl-password", v["sasl"].Origin)
	}
	t, err := newTokenSource(address, id, secret, v.Text("sasl-scope"))
	if err != nil {
		return nil, fmt.Errorf("%s: sasl-token-url: %w", v["sasl-token-url"].Origin, err)
	}
	return t.auth, nil
}

// tokenSource fetches OAuth tokens with the client credentials grant (RFC 6749, section 4.4) and caches them for all
// connections.
type tokenSource struct {
	from  clientcredentials.Config
	shown string // the URL without a password, for errors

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
	return &tokenSource{shown: u.Redacted(), from: clientcredentials.Config{
		ClientID: id, ClientSecret: secret, TokenURL: address, Scopes: strings.Fields(scopes),
	}}, nil
}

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
			if secret := t.from.ClientSecret; strings.Contains(err.Error(), secret) { // the endpoint's response may repeat it
				err = errors.New(strings.ReplaceAll(err.Error(), secret, "(redacted)"))
			}
			return oauth.Auth{}, fmt.Errorf("cannot fetch an OAuth token from %s: %w", t.shown, err)
		}
	}
	return oauth.Auth{Token: t.last.AccessToken}, nil
}
