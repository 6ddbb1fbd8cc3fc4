package keystore

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func numbered(n byte) *entry { return &entry{subject: subjectHash{n}, id: strconv.Itoa(int(n))} }

func TestCacheEvictsTheLeastRecentlyUsedKey(t *testing.T) {
	c := newCache(2, time.Hour)
	for _, n := range []byte{1, 2, 2} {
		c.put(numbered(n), c.begin())
	}
	require.NotNil(t, c.ofID("1"))
	c.put(numbered(3), c.begin())
	require.Nil(t, c.ofSubject(subjectHash{2}))
	require.NotNil(t, c.ofSubject(subjectHash{1}))
	require.Equal(t, []int{2, 2, 2}, []int{c.recent.Len(), len(c.byID), len(c.bySubject)})
}

func TestSlowReadDoesNotOutliveAnErasure(t *testing.T) {
	c := newCache(2, time.Hour)
	before := c.begin()
	c.forget(subjectHash{1})
	c.put(numbered(1), before)
	require.Nil(t, c.ofID("1"), "erased by this process")

	before = c.begin()
	before.at = before.at.Add(-time.Hour)
	c.put(numbered(1), before)
	require.Nil(t, c.ofID("1"), "read a TTL ago")
	require.Zero(t, c.recent.Len())
}
