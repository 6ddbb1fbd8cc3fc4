package kafkatest

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/internal/sys/port"
	"github.com/weirstream/weir/internal/sys/sleep"
)

// Delayable gives each node of a cluster another listener, whose advertised address is a proxy. A client in any language that starts from
// [Cluster.Delayed] therefore sends all its requests through the proxies. It requires Linux, like [Severable].
func Delayable() Option {
	return func(o *options) { o.delayable = true }
}

// Delayed sets the round-trip time of all connections through the proxies, and returns their addresses. The bandwidth is not limited.
// The cluster must be [Delayable].
func (c *Cluster) Delayed(roundTrip time.Duration) (addrs []string) {
	c.delays.oneWay.Store(int64(roundTrip / 2))
	return c.delays.addrs
}

// DelayedBytes returns the traffic so far at the addresses of [Cluster.Delayed], in both directions.
func (c *Cluster) DelayedBytes() int64 { return c.delays.bytes.Load() }

// delayedClients is the ID that all clients of the delay proxies share.
const delayedClients = 99

// delayProxies are the proxies of a Delayable cluster.
type delayProxies struct {
	*proxySet
	addrs  []string     // by node
	oneWay atomic.Int64 // nanoseconds
	bytes  atomic.Int64
}

// startDelayProxies adds a listener with a proxy to each node. The nodes must not be running yet.
func startDelayProxies(nodes []*Broker) (*delayProxies, error) {
	d := &delayProxies{proxySet: newProxySet()}
	d.forward = d.copyLate
	for i, b := range nodes {
		if err := d.add(i+1, filepath.Join(b.node, "extra.properties")); err != nil {
			d.close()
			return nil, err
		}
	}
	return d, nil
}

func (d *delayProxies) add(node int, settingsFile string) error {
	reserved, err := port.Reserve()
	if err != nil {
		return err
	}
	text, err := os.ReadFile(settingsFile)
	if err != nil {
		return err
	}
	addr := fmt.Sprint(proxyHost(delayedClients), ":", reserved)
	for setting, entry := range map[string]string{
		"listeners":                      fmt.Sprint("DELAYED://127.0.0.1:", reserved),
		"advertised.listeners":           "DELAYED://" + addr,
		"listener.security.protocol.map": "DELAYED:PLAINTEXT",
	} {
		// The entry goes first, because kafka.sh takes the last advertised listener as the node's address.
		text = regexp.MustCompile("(?m)^"+regexp.QuoteMeta(setting)+"=").ReplaceAll(text, []byte("${0}"+entry+","))
	}
	if err := os.WriteFile(settingsFile, text, 0o600); err != nil {
		return err
	}
	d.addrs = append(d.addrs, addr)
	return d.listen(delayedClients, node, strconv.Itoa(reserved))
}

// A chunk is the result of one read, with the time at which it is passed on.
type chunk struct {
	due   time.Time
	size  int
	bytes [256 << 10]byte
}

var chunks = sync.Pool{New: func() any { return new(chunk) }}

// copyLate forwards one direction of a connection. It keeps reading while earlier data waits, so that the delay does not limit throughput.
func (d *delayProxies) copyLate(to, from net.Conn, _ link) {
	queue := make(chan *chunk, 256)
	d.running.Go(func() {
		defer close(queue)
		for err := error(nil); err == nil; {
			c := chunks.Get().(*chunk)
			c.size, err = from.Read(c.bytes[:])
			d.bytes.Add(int64(c.size))
			c.due = time.Now().Add(time.Duration(d.oneWay.Load()))
			queue <- c
		}
	})
	for c := range queue {
		if wait := time.Until(c.due); wait > 0 {
			_ = sleep.For(d.ended, wait) // the end closes both connections
		}
		if _, err := to.Write(c.bytes[:c.size]); err != nil {
			from.Close()
		}
		chunks.Put(c)
	}
	to.Close()
}
