package settings

import (
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/internal/kafka/client"
)

// Client returns the Kafka client options for the TLS and SASL settings.
func (v Values) Client() ([]kgo.Opt, error) {
	secure, terr := v.tls()
	login, serr := v.sasl()
	return append(secure, login...), errors.Join(terr, serr)
}

func (v Values) tls() ([]kgo.Opt, error) {
	ca, cert, key := v.Text("tls-ca"), v.Text("tls-cert"), v.Text("tls-key")
	if !v.On("tls") {
		if ca+cert+key != "" {
			return nil, errors.New("tls-ca, tls-cert and tls-key have no effect without tls: set it to true")
		}
		return nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if (cert == "") != (key == "") {
		return nil, errors.New("tls-cert and tls-key must be set together")
	}
	if cert != "" {
		pair := &keyPair{cert: cert, key: key}
		if _, err := pair.get(nil); err != nil {
			return nil, fmt.Errorf("%s: tls-cert: %w", v["tls-cert"].Origin, err)
		}
		config.GetClientCertificate = pair.get
	}
	if ca == "" {
		return []kgo.Opt{kgo.DialTLSConfig(config)}, nil
	}
	trusted := &caFile{file: ca}
	if _, err := trusted.get(); err != nil {
		return nil, fmt.Errorf("%s: tls-ca: %w", v["tls-ca"].Origin, err)
	}
	return []kgo.Opt{kgo.Dialer(client.TLSDialer(func() *tls.Config {
		now := config.Clone()
		now.RootCAs, _ = trusted.get() // cannot fail after the successful load above
		return now
	}))}, nil
}

func (v Values) sasl() ([]kgo.Opt, error) {
	user, password, tokens := v.Text("sasl-user"), v.Text("sasl-password"), v.Text("sasl-token-url")
	mechanism := v.Text("sasl")
	switch {
	case mechanism == "" && user+password+tokens == "":
		return nil, nil
	case mechanism == "":
		s, _ := Find("sasl")
		return nil, fmt.Errorf("sasl-user and sasl-password have no effect without sasl: set it to %s", or(s.Choices))
	case (mechanism == "oauthbearer") != (tokens != ""):
		return nil, fmt.Errorf("%s: sasl=oauthbearer and sasl-token-url must be set together", v["sasl"].Origin)
	case user == "" || password == "":
		return nil, fmt.Errorf("%s: sasl needs sasl-user and sasl-password", v["sasl"].Origin)
	}
	switch mechanism {
	case "oauthbearer":
		t, err := newTokenSource(tokens, user, password, v.Text("sasl-scope"))
		if err != nil {
			return nil, fmt.Errorf("%s: sasl-token-url: %w", v["sasl-token-url"].Origin, err)
		}
		return []kgo.Opt{kgo.SASL(t.mechanism())}, nil
	case "scram-sha-256":
		return []kgo.Opt{kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism())}, nil
	case "scram-sha-512":
		return []kgo.Opt{kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism())}, nil
	}
	return []kgo.Opt{kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())}, nil
}
