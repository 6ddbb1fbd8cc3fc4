package embedding

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirstream/weir/internal/sys/sleep"
	"github.com/weirstream/weir/internal/test/kit/apptest"
	"github.com/weirstream/weir/internal/test/kit/kafkatest"
	"github.com/weirstream/weir/internal/test/kit/streamruntest"
	"github.com/weirstream/weir/internal/test/kit/wait"
)

type total struct{ Orders, Cents int64 }

func (t total) plus(u total) total { return total{t.Orders + u.Orders, t.Cents + u.Cents} }

// call sends a request, which is a POST if it has a body, and decodes the response into result.
func call(url, body string, result any) error {
	get := http.Get
	if body != "" {
		get = func(url string) (*http.Response, error) {
			return http.Post(url, "application/json", strings.NewReader(body))
		}
	}
	resp, err := get("http://" + url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		return errors.Join(err, fmt.Errorf("%s: %s: %s", url, resp.Status, text))
	}
	return json.Unmarshal(text, result)
}

// customers place orders through whichever instance answers, and know what the totals must be.
type customers struct {
	t        *testing.T
	apis     []string
	requests int
	placed   atomic.Int64

	shops, products map[string]total
	tokens          map[string]string // of each shop's last order
}

func newCustomers(t *testing.T, apis ...string) *customers {
	return &customers{t: t, apis: apis, shops: map[string]total{}, products: map[string]total{}, tokens: map[string]string{}}
}

// place sends the next order until it is confirmed, and every fifth one again.
func (c *customers) place() error {
	n := c.placed.Load()
	shop, product, order := fmt.Sprint("shop-", n%7), fmt.Sprint("product-", n%4), total{1, n + 1}
	var receipt struct{ Token string }
	send := func() error {
		c.requests++
		body := fmt.Sprintf(`{"id":"%d","product":%q,"cents":%d}`, n, product, order.Cents)
		return call(c.apis[c.requests%len(c.apis)]+"/shops/"+shop+"/orders", body, &receipt)
	}
	err := wait.For(c.t.Context(), streamruntest.Timeout, send)
	if n%5 == 0 {
		_ = send() // its outcome must make no difference
	}
	c.shops[shop], c.products[product], c.tokens[shop] = c.shops[shop].plus(order), c.products[product].plus(order), receipt.Token
	c.placed.Add(1)
	return err
}

// during places orders before, during and after a change.
func (c *customers) during(change func()) {
	c.t.Helper()
	traffic := apptest.Start(c.t, func(ctx context.Context) (err error) {
		for err == nil && sleep.For(ctx, 5*time.Millisecond) == nil {
			err = c.place()
		}
		return err
	})
	awaitOrders := func() {
		enough := c.placed.Load() + 20
		require.NoError(c.t, wait.For(traffic.Running, streamruntest.Timeout, wait.Condition("orders", func() bool {
			return c.placed.Load() >= enough
		})))
	}
	awaitOrders()
	change()
	awaitOrders()
	traffic.Stop()
}

// read returns the first answer to a query that names all orders. That answer must already be exact.
func (c *customers) read(url string, result any) {
	c.t.Helper()
	url += "?"
	for _, token := range c.tokens {
		url += "&after=" + token
	}
	kafkatest.Eventually(c.t, streamruntest.Timeout, func() error { return call(url, "", result) })
}

func (c *customers) requireShops(api string) {
	c.t.Helper()
	for shop, want := range c.shops {
		var hours []total
		c.read(api+"/shops/"+shop+"/totals", &hours)
		var got total
		for _, hour := range hours {
			got = got.plus(hour)
		}
		require.Equal(c.t, want, got, shop)
	}
}

func (c *customers) requireProducts(api string) {
	c.t.Helper()
	for product, want := range c.products {
		var got total
		c.read(api+"/products/"+product, &got)
		require.Equal(c.t, want, got, product)
	}
}
