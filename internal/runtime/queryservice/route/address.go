package route

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// An Address is where an instance answers questions, and what it tells others of that.
type Address struct {
	Listen string // host:port
	host   string // for others; empty for that of Listen
	port   string // the same
}

// ParseAddress reads what an instance is told: where to listen, without a host on this machine only; and where others reach it,
// a host or host:port, empty if that is the same.
func ParseAddress(listen, others string) (a Address, err error) {
	host, port, err := net.SplitHostPort(listen)
	if _, perr := strconv.ParseUint(port, 10, 16); err != nil || perr != nil {
		return a, fmt.Errorf("%q is no host:port, as 127.0.0.1:8090 or 0.0.0.0:8090", listen)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	a.Listen = net.JoinHostPort(host, port)
	if others == "" {
		if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
			return a, errors.New("it is every address of the machine: say at which one others reach it, as a pod's IP")
		}
		return a, nil
	}
	if ip, err := netip.ParseAddr(others); err == nil {
		a.host = ip.String() // an IPv6 address has colons itself
	} else if a.host, a.port, err = net.SplitHostPort(others); err != nil {
		a.host, a.port = others, ""
	}
	if _, err := strconv.ParseUint(a.port, 10, 16); a.port != "" && err != nil || a.host == "" || strings.ContainsAny(a.host, "[]/ ") {
		return a, fmt.Errorf("others cannot reach %q: it must be a host or host:port", others)
	}
	return a, nil
}

// Told is what others are told once somebody listens.
func (a Address) Told(listener net.Addr) string {
	host, port, _ := net.SplitHostPort(listener.String()) // of a TCP listener
	if a.host != "" {
		host = a.host
	}
	if a.port != "" {
		port = a.port
	}
	return net.JoinHostPort(host, port)
}

// OnlyLocal reports whether only programs on this machine are to ask.
func (a Address) OnlyLocal() bool { return a.host == "" && IsLocal(a.Listen) }

// IsLocal reports whether an address is only reached from its own machine.
func IsLocal(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]") // without a port
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
