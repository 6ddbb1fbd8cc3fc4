package settings

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func file(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "job.yaml")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

// The source that is loaded first wins: flags, then the environment, then the file.
func TestPrecedence(t *testing.T) {
	v := Values{}
	require.NoError(t, v.Set("workers", "3", "flag -workers"))
	require.NoError(t, v.Env(func(name string) (string, bool) {
		text, ok := map[string]string{"WEIR_WORKERS": "4", "WEIR_COMMIT_INTERVAL": "1s"}[name]
		return text, ok
	}))
	own, err := v.File(file(t, "workers: 5\ncommit-interval: 2s\nbrokers: [a:1, b:2]\nmemory-limit: 64MiB\njob:\n  mine: yes\n"))
	require.NoError(t, err)
	require.Equal(t, 3, v.Number("workers"))
	require.Equal(t, time.Second, v.Duration("commit-interval"))
	require.Equal(t, []string{"a:1", "b:2"}, v.List("brokers"))
	require.EqualValues(t, 64<<20, v.Bytes("memory-limit"))
	require.Equal(t, 10*time.Second, v.Duration("session-timeout"), "the default")
	require.Equal(t, "yes", own["mine"].Text)
	require.Contains(t, v.Environ(), "WEIR_BROKERS=a:1,b:2")
}

func TestFileErrorsIncludeLineNumbers(t *testing.T) {
	v := Values{}
	name := file(t, `# production
brokers: kafka:9092
comit-interval: 1s
workers: many

guarantee: maybe
workers: 2
tls: {}
replication: -1
sasl-password: [[]]
`)
	_, err := v.File(name)
	require.EqualError(t, err, name+`:3: unknown setting "comit-interval"; did you mean commit-interval?
`+name+`:4: workers is "many": the value must be a whole number, 0 or more
`+name+`:6: guarantee is "maybe": the value must be exactly_once or at_least_once
`+name+`:7: workers is already set on line 4
`+name+`:8: tls: must be a scalar value or a list
`+name+`:9: replication is "-1": the value must be a whole number, 0 or more
`+name+`:10: sasl-password: list items must be scalar values`)
	_, err = v.File(file(t, "just text"))
	require.ErrorContains(t, err, ":1: expected settings")
	_, err = v.File(file(t, "a: [1"))
	require.ErrorContains(t, err, "line 1")
	_, err = v.File("nowhere.yaml")
	require.ErrorContains(t, err, "cannot read the configuration")
}

func TestErrorsRedactSecrets(t *testing.T) {
	s := Setting{Name: "sasl-password", Kind: Choice, Choices: []string{"a", "b"}, Secret: true}
	All = append(All, s)
	All[len(All)-1].Name = "secret"
	defer func() { All = All[:len(All)-1] }()
	err := Values{}.Set("secret", "hush", "here")
	require.ErrorContains(t, err, "here: secret is (redacted)")
	require.NotContains(t, err.Error(), "hush")
}

func TestParseBytes(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "17": 17, "2KiB": 2048, "1 MiB": 1 << 20, "3GiB": 3 << 30} {
		n, err := ParseBytes(text)
		require.NoError(t, err, text)
		require.Equal(t, want, n, text)
	}
	for _, text := range []string{"", "x", "-1", "1MB", "9223372036854775807GiB"} {
		_, err := ParseBytes(text)
		require.Error(t, err, text)
	}
}

func TestSecurityOptionValidation(t *testing.T) {
	for _, c := range []struct {
		set  map[string]string
		opts int
		says string
	}{
		{nil, 0, ""},
		{map[string]string{"tls": "true"}, 1, ""},
		{map[string]string{"tls-ca": "x"}, 0, "no effect without tls"},
		{map[string]string{"tls": "true", "tls-ca": "nowhere.pem"}, 0, "here: tls-ca: open nowhere.pem"},
		{map[string]string{"tls": "true", "tls-cert": "x"}, 0, "must be set together"},
		{map[string]string{"sasl": "plain"}, 0, "here: sasl needs sasl-user and sasl-password"},
		{map[string]string{"sasl-user": "me"}, 0, "no effect without sasl"},
		{map[string]string{"sasl": "oauthbearer", "sasl-user": "me", "sasl-password": "p"}, 0, "here: sasl=oauthbearer needs either"},
		{map[string]string{"sasl": "oauthbearer", "sasl-user": "me", "sasl-password": "p", "sasl-token-url": "login"}, 0,
			`here: sasl-token-url: "login" is not a valid URL`},
		{map[string]string{"sasl": "scram-sha-512", "sasl-user": "me", "sasl-password": "p", "tls": "true"}, 2, ""},
	} {
		v := Values{}
		for name, text := range c.set {
			require.NoError(t, v.Set(name, text, "here"))
		}
		opts, err := v.Client()
		if c.says != "" {
			require.ErrorContains(t, err, c.says)
			continue
		}
		require.NoError(t, err)
		require.Len(t, opts, c.opts)
	}
}

// TestDefaultsAreValid also checks that every setting has a help text.
func TestDefaultsAreValid(t *testing.T) {
	for _, s := range All {
		if s.Default != "" {
			require.NoError(t, s.Check(s.Default), s.Name)
		}
		require.NotEmpty(t, s.Help, s.Name)
	}
}
