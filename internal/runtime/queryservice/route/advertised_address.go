package route

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// Address holds the listen address and the advertised address of an instance's query server.
type Address struct {
	Listen string // host:port
	host   string // advertised host; empty to use the listener's
	port   string // advertised port; empty to use the listener's
}

// ParseAddress parses the query server's addresses. listen is host:port, where an empty host means 127.0.0.1.
// advertised is the host or host:port that other instances connect to; if it is empty, they use the listen address.
func ParseAddress(listen, advertised string) (a Address, err error) {
	host, port, err := net.SplitHostPort(listen)
	if _, perr := strconv.ParseUint(port, 10, 16); err != nil || perr != nil {
		return a, fmt.Errorf("%q is not a valid host:port, such as 127.0.0.1:8090; for remote clients, use 0.0.0.0:8090 together with "+
			"the setting queries-address (Config.QueriesAddress)", listen)
	}
	if host == "" {
		host = "127.0.0.1"
	}
	a.Listen = net.JoinHostPort(host, port)
	if advertised == "" {
		if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
			return a, errors.New("listening on all interfaces requires an advertised address that other instances can reach, " +
				"such as the pod IP; set queries-address (Config.QueriesAddress)")
		}
		return a, nil
	}
	if ip, err := netip.ParseAddr(advertised); err == nil {
		a.host = ip.String() // the colons of a bare IPv6 address do not separate a port
	} else if a.host, a.port, err = net.SplitHostPort(advertised); err != nil {
		a.host, a.port = advertised, ""
	}
	if _, err := strconv.ParseUint(a.port, 10, 16); a.port != "" && err != nil || a.host == "" || strings.ContainsAny(a.host, "[]/ ") {
		return a, fmt.Errorf("invalid advertised address %q: it must be a host or host:port", advertised)
	}
	return a, nil
}

// Advertised returns the host:port that other instances connect to, given the listener's actual address.
func (a Address) Advertised(listener net.Addr) string {
	host, port, _ := net.SplitHostPort(listener.String()) // cannot fail for a TCP listener
	if a.host != "" {
		host = a.host
	}
	if a.port != "" {
		port = a.port
	}
	return net.JoinHostPort(host, port)
}

// OnlyLocal reports whether the server listens on loopback and advertises no other address.
func (a Address) OnlyLocal() bool { return a.host == "" && IsLocal(a.Listen) }

// IsLocal reports whether a host or host:port is localhost or a loopback address.
func IsLocal(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]") // without a port
	}
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}
