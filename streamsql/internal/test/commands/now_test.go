package commands

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The deadlines of customers below 10 have passed, and those from 20 on are years away. The others pass in the seconds after
// the edit: before, during and after its side run.
func TestViewsWithNowAreBackfilled(t *testing.T) {
	const sql = `SET application_name = 'APP';
CREATE TABLE orders (id int PRIMARY KEY, customer int, amount int) WITH (topic = 'APP-orders');
CREATE TABLE visits (customer int) WITH (topic = 'APP-visits');
CREATE MATERIALIZED VIEW owed WITH (topic = 'APP-best') AS
  SELECT customer, sum(amount) AS n FROM orders WHERE DEADLINE > now() GROUP BY customer;
CREATE MATERIALIZED VIEW due WITH (topic = 'APP-traffic') AS
  SELECT customer, count(*) AS n FROM visits WHERE DEADLINE <= now() GROUP BY customer;
`
	release := func(at time.Time) string {
		deadline := fmt.Sprintf("to_timestamp(%d + CASE WHEN customer < 20 THEN customer - 10 ELSE 1e9 END)", at.Unix())
		return strings.ReplaceAll(sql, "DEADLINE", deadline)
	}
	s := newShop(t)
	job := s.start(s.file(release(time.Now().Add(time.Hour))))
	check := func(firstOpen int) {
		s.change(200)
		owed, due := map[int]int{}, map[int]int{}
		for _, o := range s.orders {
			if o.customer >= firstOpen {
				owed[o.customer] += o.amount
			}
		}
		for customer, n := range s.visits {
			if customer < firstOpen {
				due[customer] = n
			}
		}
		s.await(job, "best", numberRows("customer", owed))
		s.await(job, "traffic", numberRows("customer", due))
	}
	check(0)
	job = s.deployWithRemedy(job, release(time.Now()))
	check(20)
}
