package fake

import (
	"encoding/json"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
)

// A Dialect is a registry implementation.
type Dialect int

// Karapace and Redpanda check compatibility only at /compatibility/subjects/S/versions/V, where they compare with all
// versions if the level is transitive. Karapace has no configuration for a subject that does not exist, and no GUIDs.
const (
	Confluent Dialect = iota
	Karapace
	Redpanda
)

// serveDialect handles the requests that a dialect answers differently from Confluent. It reports whether it responded.
func (r *Registry) serveDialect(w http.ResponseWriter, req *http.Request) bool {
	check, isCheck := strings.CutPrefix(req.URL.Path, "/compatibility/subjects/")
	subject, version, hasVersion := strings.Cut(check, "/versions/")
	configured, isConfig := strings.CutPrefix(req.URL.Path, "/config/")
	switch {
	case r.Dialect == Confluent:
		return false
	case isCheck && hasVersion:
		r.checkVersion(w, req, subject, version)
	case r.Dialect == Karapace && (isCheck || strings.HasPrefix(req.URL.Path, "/schemas/guids/")):
		respond(w, http.StatusNotFound, "Not Found")
	case isCheck:
		respond(w, http.StatusNotFound, map[string]any{"message": "Not found", "code": http.StatusNotFound})
	case r.Dialect == Karapace && isConfig && req.Method == http.MethodGet && !r.SubjectExists(configured):
		respond(w, http.StatusNotFound, map[string]any{"error_code": sr.ErrSubjectNotFound.Code, "message": "Subject not found."})
	default:
		return false
	}
	return true
}

func (r *Registry) checkVersion(w http.ResponseWriter, req *http.Request, subject, version string) {
	number, _ := strconv.Atoi(version)
	old, exists := r.GetSchema(subject, number)
	var schema sr.Schema
	if err := json.NewDecoder(req.Body).Decode(&schema); err != nil || !exists {
		respond(w, http.StatusNotFound, map[string]any{"error_code": sr.ErrVersionNotFound.Code, "message": "Version not found."})
		return
	}
	why := r.conflict(subject, schema)
	before, oldErr := avro.Parse(old.Schema.Schema)
	next, newErr := avro.Parse(schema.Schema)
	if level := r.level(subject); oldErr == nil && newErr == nil && !strings.HasSuffix(level, "_TRANSITIVE") {
		why = compare(level, []*avro.Schema{before}, next)
	}
	answer := sr.CheckCompatibilityResult{Is: why == nil}
	if why != nil {
		answer.Messages = []string{why.Error()}
	}
	respond(w, http.StatusOK, answer)
}

func respond(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client is gone
}
