package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/query"
	"github.com/weirstream/weir/internal/runtime/queryservice/access"
)

// maxRequestBytes limits the request body. It is ample for keys, because Kafka limits records to 1 MiB by default.
const maxRequestBytes = 4 << 20

// handlerTimeout bounds the wait for a task. It is below responseTimeout so that the caller does not mark this instance
// unreachable.
const handlerTimeout = responseTimeout - time.Second

// Handler serves queries forwarded by other instances of the app from local state. Requests beyond maxConcurrent fail
// immediately with ErrBusy.
func Handler(app, instance string, local query.Holder, maxConcurrent int) http.Handler {
	slots := make(chan struct{}, maxConcurrent)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var resp reply
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
			resp = replyTo(app, instance, local, w, r)
		default:
			resp = replyOf(query.Result{}, ErrBusy)
		}
		writeReply(r.Context(), w, http.StatusOK, resp)
	})
}

// Refuse answers a forwarded query with an error, without reading it.
func Refuse(w http.ResponseWriter, err error) {
	writeReply(context.Background(), w, access.Status(w.Header(), err), replyOf(query.Result{}, err))
}

func writeReply(ctx context.Context, w http.ResponseWriter, status int, resp reply) {
	body, err := msgpack.Marshal(resp)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	query.Hold(ctx, cap(body))
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body) // the client may have disconnected
}

func replyTo(app, instance string, local query.Holder, w http.ResponseWriter, r *http.Request) reply {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestBytes))
	if err != nil {
		return replyOf(query.Result{}, err)
	}
	var q request
	if err := decode(text, &q); err != nil {
		return replyOf(query.Result{}, err)
	}
	if q.App != app || q.Instance != instance {
		return replyOf(query.Result{}, fmt.Errorf("%w: the query reached instance %s of app %s", errWrongPeer, instance, app))
	}
	timeout := handlerTimeout
	if wait, err := time.ParseDuration(r.Header.Get(waitHeader)); err == nil {
		timeout = min(timeout, wait)
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	a, err := local.QueryPartition(ctx, q.Partition, q.Request)
	if errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, query.ErrNotReady) {
		err = fmt.Errorf("%w: %w", query.ErrNotReady, err) // makes the error retryable
	}
	return replyOf(a, err)
}
