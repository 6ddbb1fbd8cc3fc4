package client

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A FetchClass says what the error of a poll means for its reader.
type FetchClass int

// The results of ClassifyFetch.
const (
	FetchIgnored    FetchClass = iota // there is no error, or the context of the poll has ended
	FetchNoMetadata                   // see isMetadataFailure
	FetchRetriable                    // any error without another class
	FetchOutOfRange                   // the log no longer has the read position
	FetchTruncated                    // a *kgo.ErrDataLoss: the log has lost records that were read
	FetchPermanent                    // the reader gets no further record until an operator intervenes
)

// ClassifyFetch takes the arguments of the callback of kgo.Fetches.EachError.
func ClassifyFetch(topic string, partition int32, err error) FetchClass {
	_, isTruncated := errors.AsType[*kgo.ErrDataLoss](err)
	switch {
	case err == nil, errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return FetchIgnored
	case errors.Is(err, kerr.OffsetOutOfRange):
		return FetchOutOfRange
	case isMetadataFailure(topic, partition, err):
		return FetchNoMetadata
	case Permanent(err):
		return FetchPermanent
	case isTruncated:
		return FetchTruncated
	}
	return FetchRetriable
}

// isMetadataFailure reports whether a poll's error says only that metadata requests are failing, as with a TLS or SASL error on a new
// connection. franz-go reports that after MetadataMinAge, which is a fraction of a second here, and keeps retrying. Existing connections
// may still work, so it must not stop a running job.
func isMetadataFailure(topic string, partition int32, err error) bool {
	_, isGroupError := errors.AsType[*kgo.ErrGroupSession](err)
	return topic == "" && partition == -1 && !isGroupError && !errors.Is(err, kgo.ErrClientClosed)
}
