package saga

import (
	"bytes"
	"encoding/base64"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/stream"
)

// The outcomes of a command.
const (
	outcomeDone    = "done"
	outcomeRefused = "refused" // nothing was done
	outcomeFailed  = "failed"  // the outcome is unknown
	outcomeTimeout = "timeout" // written by the saga's timer
	outcomePanic   = "panic"   // the function of a Call panicked, or its result cannot be stored
	outcomeReady   = "ready"   // written by a saga that holds its pivot
	outcomeSent    = "sent"    // written by a restore for a command that was open
)

// outcomeUnmatched marks the report of a signal that no Await has consumed, or of a cancel request that has reached no saga.
const outcomeUnmatched = "unmatched"

// The actions of an operator.
const (
	actionRetry  = "retry"
	actionSkip   = "skip"
	actionCancel = "cancel"
)

// maxErrorBytes limits the error texts in messages and stored rows.
const maxErrorBytes = 512

// A message is a record of the reply topic: a reply if it has an Outcome, an operator's request if it has an Action, or the
// event of an Await if it has a Signal. The JSON names are a contract with participants, with streamrun and with other releases.
type message struct {
	ID      string `json:"id"` // of the command; optional in an operator's request
	Attempt int    `json:"attempt"`
	Outcome string `json:"outcome"`
	Error   string `json:"error"`

	Data   jsontext.Value `json:"data"`        // the reply's data, if that is JSON
	Binary []byte         `json:"data_base64"` // the reply's data otherwise
	State  *[]byte        `json:"state"`       // the encoded saga data that a Call returned
	Covers string         `json:"covers"`      // the steps whose results State includes, separated by commas; optional

	Signal   string `json:"signal"`   // the ID of a step; the encoded event is in Binary
	EventID  string `json:"event_id"` // see signalID
	Also     string `json:"also"`     // other steps that have received the same Binary, separated by commas
	Redriven bool   `json:"redriven"` // the signal was reported, and an operator has sent it again
	Distinct bool   `json:"distinct"` // its only fault is that it may be a consumed signal, so a redrive makes it count

	Action string `json:"action"`
	Reason string `json:"reason"`
	Tenant string `json:"tenant"` // selects one of the key's sagas if there is no ID

	written int64 // the record's timestamp
}

// steps returns the steps that a signal is for.
func (m *message) steps() []string {
	return without(with([]string{m.Signal}, strings.Split(m.Also, ",")...), "")
}

func (m *message) addSteps(steps ...string) {
	m.Also = strings.Join(with(m.steps(), steps...)[1:], ",")
}

// mayBeEarly reports whether m can be sent before its saga has started.
func (m *message) mayBeEarly() bool { return m.Action == actionCancel || m.Signal != "" }

// isReply reports whether m, which names a command, says how an attempt has ended.
func (m *message) isReply() bool { return m.Outcome != outcomeReady && m.Outcome != outcomeSent }

func (m *message) setError(err error) {
	m.Outcome, m.Error = outcomeFailed, shorten(err.Error())
	if stream.IsPermanent(err) {
		m.Outcome = outcomeRefused
	}
}

// setData embeds data as JSON only if decoding is certain to return the same bytes.
func (m *message) setData(data []byte) {
	const maxNesting = 1000 // well below the decoder's limit, to which the enclosing object adds one level
	v := jsontext.Value(data)
	if v.IsValid() && v.Kind() != 'n' && len(bytes.TrimSpace(data)) == len(data) &&
		bytes.Count(data, []byte("["))+bytes.Count(data, []byte("{")) < maxNesting {
		m.Data = v
		return
	}
	m.Binary = data
}

// data returns the reply's data, or nil if it has none.
func (m *message) data() []byte {
	if len(m.Data) > 0 && m.Data.Kind() != 'n' {
		return m.Data
	}
	return m.Binary
}

// encode encodes a reply. It does not use a JSON encoder, which would reformat Data.
func (m *message) encode() []byte {
	b := make([]byte, 0, 80+len(m.ID)+len(m.Error)+len(m.Data))
	b, _ = jsontext.AppendQuote(append(b, `{"id":`...), m.ID) // replaces invalid UTF-8
	b = strconv.AppendInt(append(b, `,"attempt":`...), int64(m.Attempt), 10)
	b = append(append(append(b, `,"outcome":"`...), m.Outcome...), '"')
	switch {
	case m.Error != "":
		b, _ = jsontext.AppendQuote(append(b, `,"error":`...), m.Error)
	case len(m.Data) > 0:
		b = append(append(b, `,"data":`...), m.Data...)
	case len(m.Binary) > 0:
		b = append(base64.StdEncoding.AppendEncode(append(b, `,"data_base64":"`...), m.Binary), '"')
	case m.State != nil:
		b = append(base64.StdEncoding.AppendEncode(append(b, `,"state":"`...), *m.State), '"')
	}
	if m.Covers != "" {
		b, _ = jsontext.AppendQuote(append(b, `,"covers":`...), m.Covers)
	}
	return append(b, '}')
}

// encodeInput encodes a signal or a cancel request, or the report of one.
func (m *message) encodeInput() []byte {
	b := []byte{'{'}
	for _, field := range [][2]string{
		{"action", m.Action}, {"id", shorten(m.ID)}, {"reason", m.Reason},
		{"signal", m.Signal}, {"also", m.Also}, {"event_id", m.EventID}, {"tenant", m.Tenant}, {"outcome", m.Outcome}, {"error", m.Error},
	} {
		if field[1] != "" {
			b, _ = jsontext.AppendQuote(append(b, `"`+field[0]+`":`...), field[1])
			b = append(b, ',')
		}
	}
	if m.Signal == "" {
		return append(b[:len(b)-1], '}')
	}
	if m.Distinct {
		b = append(b, `"distinct":true,`...)
	}
	if m.Redriven {
		b = append(b, `"redriven":true,`...)
	}
	return append(base64.StdEncoding.AppendEncode(append(b, `"data_base64":"`...), m.Binary), `"}`...)
}

// because returns a copy of m with the reason why it is unmatched.
func (m *message) because(reason string) *message {
	report := *m
	report.Error, report.Redriven, report.Distinct = reason, false, false
	return &report
}

// decodeMessage parses and validates a record of the reply topic. Unknown fields are ignored.
func decodeMessage(value []byte) (*message, error) {
	m := new(message)
	if err := json.Unmarshal(value, m, jsontext.AllowInvalidUTF8(true)); err != nil {
		return nil, fmt.Errorf("malformed saga reply: %s", shorten(err.Error()))
	}
	if err := m.validate(); err != nil {
		return nil, fmt.Errorf("malformed saga reply: %w", err)
	}
	m.Error, m.Reason = shorten(m.Error), shorten(m.Reason)
	m.EventID = limitEventID(m.EventID)
	m.upgrade()
	return m, nil
}

func (m *message) validate() error {
	switch {
	case m.Action == actionCancel && m.Outcome == outcomeUnmatched && m.Signal == "":
		return nil
	case m.Action != "" && m.Outcome != "":
		return errors.New(`it has both "action" and "outcome"`)
	case m.Signal != "" && !validStepName.MatchString(m.Signal):
		return fmt.Errorf(`"signal" is %.80q, but must be the ID of a step`, m.Signal)
	case m.Signal != "" && len(m.Also) > maxEnvelopeBytes:
		return fmt.Errorf(`"also" has %d bytes, but the limit is %d`, len(m.Also), maxEnvelopeBytes)
	case m.Signal != "" && len(m.Binary) > maxDataBytes:
		return fmt.Errorf("the signal has %d bytes, but the limit is %d", len(m.Binary), maxDataBytes)
	case m.Signal != "" && m.Outcome == outcomeUnmatched && m.ID == "":
		return nil
	case m.Signal != "" && m.Action+m.Outcome+m.ID != "":
		return errors.New(`it has "signal", and also "action", "outcome" or "id"`)
	case m.Signal != "", m.Action == actionRetry, m.Action == actionSkip, m.Action == actionCancel:
		return nil
	case m.Action != "":
		return fmt.Errorf(`"action" is %.40q, but must be retry, skip or cancel`, m.Action)
	case m.ID == "":
		return fmt.Errorf(`"id" is missing; copy it from the command's %s header`, idHeader)
	}
	switch m.Outcome {
	case outcomeReady:
	case outcomeDone:
		if len(m.Binary) > 0 && len(m.Data) > 0 && m.Data.Kind() != 'n' {
			return errors.New(`it has both "data" and "data_base64"`)
		}
	case outcomeRefused, outcomeFailed, outcomeTimeout, outcomePanic, outcomeSent:
		if m.Attempt < 1 {
			return fmt.Errorf(`"attempt" is missing or not positive; copy it from the command's %s header`, attemptHeader)
		}
	default:
		return fmt.Errorf(`"outcome" is %.40q, but must be done, refused or failed`, m.Outcome)
	}
	return nil
}

// shorten returns text as valid UTF-8 of at most maxErrorBytes.
func shorten(text string) string {
	if len(text) > maxErrorBytes {
		text = strings.Clone(text[:maxErrorBytes]) // a stored row must not retain the rest
	}
	return strings.ToValidUTF8(text, "")
}
