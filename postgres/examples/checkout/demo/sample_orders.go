package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

var samples = []string{
	`{"product": 1, "cents": 1250}`,
	`{"product": 2, "cents": 800}`,
	`{"product": 1, "cents": 250000}`,
	`{"product": 3, "cents": 9900}`,
}

// placeOrders posts each sample, and prints the order once its saga has ended.
func placeOrders(ctx context.Context, out io.Writer, server string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	for n, body := range samples {
		path := fmt.Sprint("/orders/", n+1)
		if _, err := request(ctx, "POST", server+path, body); err != nil {
			return err
		}
		fmt.Fprintln(out, "POST", path, body)
		summary := ""
		for version := 1; !strings.Contains(summary, `"completed"`) && !strings.Contains(summary, `"compensated"`); version++ {
			var err error
			if summary, err = request(ctx, "GET", fmt.Sprint(server, path, "?version=", version), ""); err != nil {
				return err
			}
		}
		fmt.Fprint(out, "  ", summary)
	}
	return nil
}

// request repeats a request until it succeeds, which the idempotency key makes safe.
func request(ctx context.Context, method, url, body string) (string, error) {
	for {
		r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		if err != nil {
			return "", err
		}
		r.Header.Set("Idempotency-Key", "demo")
		response, err := http.DefaultClient.Do(r)
		if err == nil {
			var text []byte
			text, err = io.ReadAll(response.Body)
			response.Body.Close()
			if err == nil && response.StatusCode < 300 {
				return string(text), nil
			}
			err = fmt.Errorf("%s: %s", response.Status, text)
		}
		select {
		case <-ctx.Done():
			return "", fmt.Errorf("%s %s: %w; the last error was: %v", method, url, context.Cause(ctx), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}
