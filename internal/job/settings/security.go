package settings

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirstream/weir/internal/kafka/client"
)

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

// saslSettings maps each SASL setting to the mechanisms that use it.
var saslSettings = map[string][]string{
	"sasl-user":               {"plain", "scram-sha-256", "scram-sha-512", "oauthbearer"},
	"sasl-password":           {"plain", "scram-sha-256", "scram-sha-512", "oauthbearer"},
	"sasl-token-url":          {"oauthbearer"},
	"sasl-token-file":         {"oauthbearer"},
	"sasl-extensions":         {"oauthbearer"},
	"aws-credentials-command": {"aws-msk-iam"},
	"aws-credentials-file":    {"aws-msk-iam"},
}

func (v Values) sasl() ([]kgo.Opt, error) {
	name := v.Text("sasl")
	for _, s := range Connection {
		switch users := saslSettings[s.Name]; {
		case users == nil || v.Text(s.Name) == "" || slices.Contains(users, name):
		case name == "":
			return nil, fmt.Errorf("%s: %s has no effect without sasl: set it to %s", v[s.Name].Origin, s.Name, or(users))
		default:
			return nil, fmt.Errorf("%s: %s has no effect with sasl=%s: it is for %s", v[s.Name].Origin, s.Name, name, or(users))
		}
	}
	if name == "" {
		return nil, nil
	}
	mechanism, err := v.mechanism(name)
	if err != nil {
		return nil, err
	}
	return []kgo.Opt{kgo.SASL(mechanism)}, nil
}

func (v Values) mechanism(name string) (sasl.Mechanism, error) {
	user, password := v.Text("sasl-user"), v.Text("sasl-password")
	switch {
	case name == "aws-msk-iam":
		return v.awsIAM()
	case name == "oauthbearer":
		return v.oauthBearer()
	case user == "" || password == "":
		return nil, fmt.Errorf("%s: sasl needs sasl-user and sasl-password", v["sasl"].Origin)
	case name == "scram-sha-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), nil
	case name == "scram-sha-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), nil
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
}
