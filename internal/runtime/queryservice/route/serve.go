package route

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirstream/weir/internal/query"
)

// mostQuestion is the most bytes that a question may have: keys are small, and Kafka takes no record of more than a MiB.
const mostQuestion = 4 << 20

// replyFor is how long an answer may wait for a task. Who asks would take an instance for gone that says nothing for longer.
const replyFor = answerFor - time.Second

// Handler answers other instances of an app from what this one has. It answers so many at a time, and refuses others at once.
func Handler(app, instance string, own query.Holder, atATime int) http.Handler {
	places := make(chan struct{}, atATime)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer reply
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
			answer = replyTo(app, instance, own, w, r)
		default:
			answer = replyOf(query.Answer{}, ErrBusy)
		}
		body, err := msgpack.Marshal(answer)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", contentType)
		_, _ = w.Write(body) // who asked may be gone
	})
}

func replyTo(app, instance string, own query.Holder, w http.ResponseWriter, r *http.Request) reply {
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, mostQuestion))
	if err != nil {
		return replyOf(query.Answer{}, err)
	}
	var q question
	if err := decode(text, &q); err != nil {
		return replyOf(query.Answer{}, err)
	}
	if q.App != app || q.Instance != instance {
		return replyOf(query.Answer{}, fmt.Errorf("%w: instance %s of app %s", errStranger, instance, app))
	}
	ctx, cancel := context.WithTimeout(r.Context(), replyFor)
	defer cancel()
	a, err := own.Answer(ctx, q.Partition, q.Request)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w: %w", query.ErrNotReady, err) // who asks may ask again
	}
	return replyOf(a, err)
}
