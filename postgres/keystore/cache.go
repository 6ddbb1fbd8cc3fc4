package keystore

import (
	"container/list"
	"sync"
	"time"
)

// entry is a cached row. It is immutable once it is in the cache.
type entry struct {
	subject subjectHash
	id      string
	key     []byte // nil if erased
	expires time.Time
}

// cache holds the most recently used keys. It is safe for concurrent use.
type cache struct {
	size int
	ttl  time.Duration

	mu        sync.Mutex
	recent    list.List // of *entry, most recently used first
	bySubject map[subjectHash]*list.Element
	byID      map[string]*list.Element
	erasures  int64
}

func newCache(size int, ttl time.Duration) *cache {
	return &cache{size: size, ttl: ttl, bySubject: map[subjectHash]*list.Element{}, byID: map[string]*list.Element{}}
}

// moment is the state of the cache before a row was read.
type moment struct {
	at       time.Time
	erasures int64
}

func (c *cache) begin() moment {
	c.mu.Lock()
	defer c.mu.Unlock()
	return moment{time.Now(), c.erasures}
}

// put adds an entry that was read after the given moment. A slow read must not extend the life of an erased key, so the TTL counts
// from that moment, and an erasure since then keeps the entry out.
func (c *cache) put(e *entry, before moment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.size == 0 || c.ttl == 0 || c.erasures != before.erasures {
		return
	}
	e.expires = before.at.Add(c.ttl)
	c.remove(c.bySubject[e.subject])
	element := c.recent.PushFront(e)
	c.bySubject[e.subject], c.byID[e.id] = element, element
	if c.recent.Len() > c.size {
		c.remove(c.recent.Back())
	}
}

func (c *cache) ofSubject(subject subjectHash) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.use(c.bySubject[subject])
}

func (c *cache) ofID(id string) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.use(c.byID[id])
}

func (c *cache) forget(subject subjectHash) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.erasures++
	c.remove(c.bySubject[subject])
}

// use returns the entry of an element, or nil if the element is nil or has expired.
func (c *cache) use(element *list.Element) *entry {
	if element == nil {
		return nil
	}
	e := element.Value.(*entry)
	if !time.Now().Before(e.expires) {
		c.remove(element)
		return nil
	}
	c.recent.MoveToFront(element)
	return e
}

func (c *cache) remove(element *list.Element) {
	if element != nil {
		e := c.recent.Remove(element).(*entry)
		delete(c.bySubject, e.subject)
		delete(c.byID, e.id)
	}
}
