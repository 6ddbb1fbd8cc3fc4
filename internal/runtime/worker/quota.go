package worker

import "time"

const (
	// maxThrottle is the quota delay from which commit intervals shrink. Brokers delay a client in proportion to its excess,
	// and franz-go holds back all requests to that broker meanwhile. After a large transaction, the delay would exceed the
	// session and transaction timeouts, and every retry would fail in the same way.
	maxThrottle = time.Second
	// throttleLogInterval is the minimum time between warnings.
	throttleLogInterval = time.Minute
)

// adaptToQuota shrinks the next commit intervals if the brokers have imposed a long delay, and reports whether they have. It
// must be called before the current interval ends.
func (p *pace) adaptToQuota(delay time.Duration) (throttled bool) {
	if delay <= maxThrottle {
		return false
	}
	p.shrinkInterval()
	if time.Since(p.throttleLogged) >= throttleLogInterval {
		p.throttleLogged = time.Now()
		p.cfg.Log.Warn("the brokers are throttling this client because it exceeds a quota; committing smaller transactions; "+
			"if the job falls behind, raise the quota or set compression",
			"worker", p.cfg.Client.Instance, "delay", delay)
	}
	return true
}
