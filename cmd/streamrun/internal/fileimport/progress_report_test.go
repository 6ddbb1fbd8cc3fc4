package fileimport

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestProgressBarDrawsAndClears(t *testing.T) {
	var out bytes.Buffer
	p := progress{w: &out}
	p.start("loading s.csv", 200)
	p.add(50)
	require.Equal(t, "\r[#######-----------------------]  25%  loading s.csv\x1b[K", out.String())
	p.add(50)
	require.NotContains(t, out.String(), "50%", "redraws are limited to ten per second")
	p.lastDrawn = p.lastDrawn.Add(-time.Second)
	p.add(50)
	require.Contains(t, out.String(), " 75%")
	out.Reset()
	p.clear()
	require.Equal(t, "\r\x1b[K", out.String())

	silent := progress{}
	silent.start("loading s.csv", 200)
	silent.add(50)
	silent.clear()
}
