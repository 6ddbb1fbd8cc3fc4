package settings

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"

	"github.com/weirstream/weir/internal/sys/process"
)

// awsCredentials is the output of an AWS credential_process command.
type awsCredentials struct {
	AccessKeyID     string `json:"AccessKeyId"`
	SecretAccessKey string
	SessionToken    string
	Expiration      time.Time // zero if they do not expire
}

func (c *awsCredentials) expired(now time.Time) bool {
	return !c.Expiration.IsZero() && !now.Before(c.Expiration)
}

// awsSource supplies the credentials for MSK IAM authentication to all connections. It never contacts AWS itself.
type awsSource struct {
	name  string // for errors
	load  func(context.Context) (awsCredentials, error)
	reuse time.Duration // how long credentials are cached at most

	mu    sync.Mutex
	last  *awsCredentials
	renew time.Time // when to load them again; mu guards last and renew
}

// Limits of the credentials command.
const (
	commandTimeout = 30 * time.Second
	commandReuse   = 10 * time.Minute
)

// awsIAM returns the AWS_MSK_IAM mechanism. A file or the environment is checked at once. A command is first run for
// the first connection, because it may be slow or fail temporarily.
func (v Values) awsIAM() (sasl.Mechanism, error) {
	command, file := strings.Fields(v.Text("aws-credentials-command")), v.Text("aws-credentials-file")
	if len(command) > 0 && file != "" {
		return nil, errors.New("set only one of aws-credentials-command and aws-credentials-file")
	}
	if len(command) > 0 {
		if _, err := exec.LookPath(command[0]); err != nil {
			return nil, fmt.Errorf("%s: aws-credentials-command: %w", v["aws-credentials-command"].Origin, err)
		}
		s := &awsSource{name: "the command " + command[0], reuse: commandReuse}
		s.load = func(ctx context.Context) (awsCredentials, error) { return awsFromCommand(ctx, command) }
		return aws.ManagedStreamingIAM(s.auth), nil
	}
	s := &awsSource{name: "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", load: awsFromEnvironment}
	if file == "" && os.Getenv("AWS_ACCESS_KEY_ID") == "" {
		if file = os.Getenv("AWS_SHARED_CREDENTIALS_FILE"); file == "" {
			return nil, fmt.Errorf("%s: sasl=aws-msk-iam needs credentials: set aws-credentials-command, aws-credentials-file, "+
				"or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", v["sasl"].Origin)
		}
	}
	if file != "" {
		s.name, s.load = file, func(context.Context) (awsCredentials, error) { return awsFromFile(file) }
	}
	_, err := s.auth(context.Background())
	return aws.ManagedStreamingIAM(s.auth), err
}

// auth returns the credentials, and refreshes them at 80% of their lifetime. If that fails, the cached credentials are
// used until they expire.
func (s *awsSource) auth(ctx context.Context) (aws.Auth, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now(); s.last == nil || !now.Before(s.renew) {
		got, err := s.load(ctx)
		if err == nil && (got.AccessKeyID == "" || got.SecretAccessKey == "") {
			err = errors.New("the access key ID or the secret access key is missing")
		} else if err == nil && got.expired(now) {
			err = fmt.Errorf("they expired at %s", got.Expiration.Format(time.RFC3339))
		}
		switch {
		case err == nil && got.Expiration.IsZero():
			s.last, s.renew = &got, now.Add(s.reuse)
		case err == nil:
			s.last, s.renew = &got, now.Add(min(s.reuse, got.Expiration.Sub(now)/5*4))
		case s.last == nil || s.last.expired(now):
			return aws.Auth{}, fmt.Errorf("cannot get AWS credentials from %s: %w", s.name, err)
		}
	}
	return aws.Auth{AccessKey: s.last.AccessKeyID, SecretKey: s.last.SecretAccessKey, SessionToken: s.last.SessionToken}, nil
}

func awsFromEnvironment(context.Context) (awsCredentials, error) {
	return awsCredentials{
		AccessKeyID: os.Getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
		SessionToken: os.Getenv("AWS_SESSION_TOKEN"),
	}, nil
}

// awsFromCommand runs a command without a shell. Its output is never quoted in errors, because it may hold secrets.
func awsFromCommand(ctx context.Context, command []string) (awsCredentials, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	var out limitedBuffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout = &out
	if err := process.Run(cmd); err != nil {
		return awsCredentials{}, fmt.Errorf("%w; run the command yourself to see its messages", cmp.Or(ctx.Err(), err))
	}
	return awsFromJSON(out.text)
}

// limitedBuffer collects up to maxSecretBytes.
type limitedBuffer struct{ text []byte }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.text)+len(p) > maxSecretBytes {
		return 0, fmt.Errorf("the output exceeds %d bytes", maxSecretBytes)
	}
	b.text = append(b.text, p...)
	return len(p), nil
}

func awsFromJSON(text []byte) (c awsCredentials, err error) {
	if json.Unmarshal(text, &c) != nil { // the decoder's error may quote a secret
		return c, errors.New("expected a JSON object with AccessKeyId, SecretAccessKey, and optionally SessionToken and " +
			"an RFC 3339 Expiration")
	}
	return c, nil
}

// awsFromFile reads the JSON of a credential_process command, or the profile AWS_PROFILE of a shared credentials file.
func awsFromFile(file string) (c awsCredentials, err error) {
	text, err := readSecret(file)
	if err != nil {
		return c, err
	}
	if bytes.HasPrefix(text, []byte("{")) {
		return awsFromJSON(text)
	}
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	fields := map[string]*string{
		"aws_access_key_id": &c.AccessKeyID, "aws_secret_access_key": &c.SecretAccessKey, "aws_session_token": &c.SessionToken,
	}
	var inside, found bool
	for line := range strings.Lines(string(text)) {
		if header, ok := strings.CutPrefix(strings.TrimSpace(line), "["); ok {
			name, _, _ := strings.Cut(header, "]")
			inside = strings.TrimSpace(name) == profile
			found = found || inside
			continue
		}
		key, value, _ := strings.Cut(line, "=")
		if field := fields[strings.ToLower(strings.TrimSpace(key))]; inside && field != nil {
			*field = strings.TrimSpace(value)
		}
	}
	if !found {
		return c, fmt.Errorf("the file has no profile [%s]; choose another with AWS_PROFILE", profile)
	}
	return c, nil
}
