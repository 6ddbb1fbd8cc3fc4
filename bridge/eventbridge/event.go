package eventbridge

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/eventbridge/types"

	"github.com/weirstream/weir/bridge/internal/amazon"
	"github.com/weirstream/weir/bridge/internal/mapping"
	"github.com/weirstream/weir/stream"
)

// Limits of EventBridge.
const (
	maxEventBytes = 1<<20 - 1
	timeBytes     = 14 // what the time adds to an event's size
	maxSource     = 256
	maxDetailType = 128
)

// An envelope is the detail of an event. It is a wire format: do not change its field names.
type envelope struct {
	ID        string            `json:"id"`
	Key       string            `json:"key,omitempty"`
	Timestamp int64             `json:"timestamp"`
	Headers   map[string]string `json:"headers"`
	Value     json.RawMessage   `json:"value"`
	Deleted   bool              `json:"deleted,omitempty"`
}

func (t *target) Entry(m mapping.Message, _ int32) (e amazon.Entry[types.PutEventsRequestEntry], _ error) {
	detail, err := t.detailOf(m)
	if err != nil {
		return e, err
	}
	detailType := t.DetailType
	if own := stream.Headers(m.Headers).Get(t.typeHeader); t.typeHeader != "" && own != nil {
		if detailType = string(own); !isText(detailType, maxDetailType) {
			return e, fmt.Errorf("the header %s is %.40q, but a detail type is text of 1 to %d characters", t.typeHeader, own, maxDetailType)
		}
	}
	e.Content = types.PutEventsRequestEntry{EventBusName: &t.Name, Source: &t.Source, DetailType: &detailType, Detail: &detail, Time: &m.Time}
	e.Size = timeBytes + len(t.Source) + len(detailType) + len(detail)
	return e, nil
}

func (t *target) detailOf(m mapping.Message) (string, error) {
	isDeleted := stream.Headers(m.Headers).Get(mapping.TombstoneHeader) != nil
	switch {
	case !isDeleted && (!json.Valid(m.Body) || !utf8.Valid(m.Body)):
		return "", fmt.Errorf("the value %.40q is not JSON; use a serde such as serde.JSON", m.Body)
	case t.isBare && !bytes.HasPrefix(bytes.TrimSpace(m.Body), []byte("{")):
		return "", errors.New("the record is a tombstone or its value is not a JSON object, " +
			"so it cannot be sent with the option Bare; drop such records with FilterRecord before Into, or remove the option")
	case t.isBare:
		return string(m.Body), nil
	}
	wrapped := envelope{ID: m.ID, Timestamp: m.Time.UnixMilli(), Headers: map[string]string{}, Value: m.Body, Deleted: isDeleted}
	for _, h := range m.Headers {
		switch {
		case h.Key == mapping.KeyHeader:
			wrapped.Key = mapping.Text(h.Value)
		case h.Key == mapping.TimestampHeader, h.Key == mapping.TombstoneHeader, h.Key == mapping.MessageIDHeader:
		case !utf8.ValidString(h.Key):
			return "", fmt.Errorf("the header name %.40q is not UTF-8; rename it", h.Key)
		default:
			wrapped.Headers[h.Key] = mapping.Text(h.Value)
		}
	}
	var detail strings.Builder
	encoder := json.NewEncoder(&detail)
	encoder.SetEscapeHTML(false) // escapes count towards the size limit
	err := encoder.Encode(wrapped)
	return strings.TrimSuffix(detail.String(), "\n"), err
}

func isText(s string, maxCharacters int) bool {
	return strings.TrimSpace(s) != "" && utf8.ValidString(s) && utf8.RuneCountInString(s) <= maxCharacters
}
