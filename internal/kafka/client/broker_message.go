package client

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// WithMessage adds the message of a broker's response to the error for its code. Only the message says, for example, which
// config a policy rejected. It returns nil if err is nil.
func WithMessage(err error, message string) error {
	var has *kadm.ErrAndMessage
	if err == nil || message == "" || errors.As(err, &has) {
		return err
	}
	return &kadm.ErrAndMessage{Err: err, ErrMessage: message}
}

// IsConfigRejected reports whether err is one of the errors with which brokers reject the configs of a new topic.
func IsConfigRejected(err error) bool {
	return errors.Is(err, kerr.PolicyViolation) || errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.InvalidRequest)
}
