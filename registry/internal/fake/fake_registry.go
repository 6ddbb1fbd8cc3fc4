// Package fake provides an in-memory schema registry for tests and experiments. It extends srfake with Avro
// compatibility checks and uses Confluent's error codes.
package fake

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"
)

// Registry is a fake schema registry that rejects incompatible Avro schemas. Its Handler method serves the HTTP API.
type Registry struct {
	*srfake.Registry
	Refuse string // if set, non-Avro schemas are rejected with this message; set before the first request
	// Dialect selects the registry whose routes are served; set before the first request.
	Dialect Dialect
}

// New returns a registry without a server.
func New(opts ...srfake.Option) *Registry {
	r := &Registry{Registry: srfake.NewRegistry(opts...)}
	r.Intercept(r.serveDialect)
	r.Intercept(r.checkCompatibility)
	return r
}

// checkCompatibility handles compatibility checks and rejects incompatible registrations. It reports whether it
// responded.
func (r *Registry) checkCompatibility(w http.ResponseWriter, req *http.Request) bool {
	path, isCheck := strings.CutPrefix(req.URL.Path, "/compatibility")
	subject, ok := strings.CutSuffix(strings.TrimPrefix(path, "/subjects/"), "/versions")
	if req.Method != http.MethodPost || !ok {
		return false
	}
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return false
	}
	req.Body = io.NopCloser(bytes.NewReader(body))
	var schema sr.Schema
	if json.Unmarshal(body, &schema) != nil {
		return false
	}
	why := r.conflict(subject, schema)
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	switch {
	case isCheck:
		messages := []string{}
		if why != nil && req.URL.Query().Get("verbose") == "true" {
			messages = append(messages, why.Error())
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"is_compatible": why == nil, "messages": messages}) // fails only if the client is gone
	case why != nil:
		w.WriteHeader(http.StatusConflict)
		_ = json.NewEncoder(w).Encode(map[string]any{
			"error_code": 409, "message": fmt.Sprintf("Schema being registered is incompatible with an earlier schema for subject %q", subject),
		})
	default:
		return r.register(w, req, subject, schema)
	}
	return true
}

// register responds as Confluent's 8.x registry does, with the GUID that srfake omits. It leaves errors to srfake.
func (r *Registry) register(w http.ResponseWriter, req *http.Request, subject string, schema sr.Schema) bool {
	if strings.HasPrefix(req.URL.Path, "/contexts/") {
		return false
	}
	_, version, err := r.RegisterSchema(subject, schema)
	registered, ok := r.GetSchema(subject, version)
	if err != nil || !ok {
		return false
	}
	respond(w, http.StatusOK, registered)
	return true
}

// conflict returns an error if schema is incompatible with the subject's earlier versions.
func (r *Registry) conflict(subject string, schema sr.Schema) error {
	if schema.Type != sr.TypeAvro {
		if r.Refuse == "" {
			return nil
		}
		return errors.New(r.Refuse)
	}
	if _, ok := r.GetSchema(subject, 1); !ok || len(schema.References) > 0 {
		return nil
	}
	next, err := avro.Parse(schema.Schema)
	if err != nil {
		return err
	}
	var old []*avro.Schema
	for version := 1; ; version++ {
		v, ok := r.GetSchema(subject, version)
		if !ok {
			break
		}
		before, err := avro.Parse(v.Schema.Schema)
		if err != nil {
			return err
		}
		old = append(old, before)
	}
	return compare(r.level(subject), old, next)
}

// compare checks next against the old versions at a compatibility level.
func compare(level string, old []*avro.Schema, next *avro.Schema) (err error) {
	if !strings.HasSuffix(level, "_TRANSITIVE") && len(old) > 1 {
		old = old[len(old)-1:]
	}
	for _, before := range old {
		if strings.HasPrefix(level, "BACKWARD") || strings.HasPrefix(level, "FULL") {
			err = avro.CheckCompatibility(before, next)
		}
		if err == nil && (strings.HasPrefix(level, "FORWARD") || strings.HasPrefix(level, "FULL")) {
			err = avro.CheckCompatibility(next, before)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// level returns the subject's compatibility level, defaulting to the global one.
func (r *Registry) level(subject string) string {
	answer := httptest.NewRecorder()
	r.Handler().ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/config/"+url.PathEscape(subject)+"?defaultToGlobal=true", nil))
	var config struct {
		Level string `json:"compatibilityLevel"`
	}
	_ = json.Unmarshal(answer.Body.Bytes(), &config)
	return config.Level
}
