package rabbitmqtest

import (
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
)

// Message types of the protocol of epmd, Erlang's port mapper.
const (
	namesRequest  = 110
	aliveResponse = 118
	portResponse  = 119
	aliveRequest  = 120
	portRequest   = 122
)

// registrations gives each start of a node a new creation number, which is part of its process IDs. With a repeated one, a quorum queue
// can mistake a new process for a consumer or publisher from before the restart.
var registrations atomic.Uint32

// servePortMapper stands in for epmd until the listener is closed. A node does not start without one, and the real one always listens on
// ::1 too, and stays behind as a daemon. A single node only checks that its name is free, registers it, and looks it up.
func servePortMapper(listener net.Listener, nodePort int) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go answerPortMapper(conn, nodePort)
	}
}

func answerPortMapper(conn net.Conn, nodePort int) {
	defer conn.Close()
	var length uint16
	if binary.Read(conn, binary.BigEndian, &length) != nil || length == 0 {
		return
	}
	request := make([]byte, length)
	if _, err := io.ReadFull(conn, request); err != nil {
		return
	}
	// A failed write shows as a failed start of the node.
	switch request[0] {
	case namesRequest: // the mapper's port, followed by no names
		_ = binary.Write(conn, binary.BigEndian, uint32(conn.LocalAddr().(*net.TCPAddr).Port))
	case portRequest: // success, the port, a normal node, TCP, the range of protocol versions, the name, and no extra data
		name := request[1:]
		response := binary.BigEndian.AppendUint16([]byte{portResponse, 0}, uint16(nodePort))
		response = binary.BigEndian.AppendUint16(append(response, 'M', 0, 0, 6, 0, 6), uint16(len(name)))
		_, _ = conn.Write(append(append(response, name...), 0, 0))
	case aliveRequest: // success and a creation number; the registration lasts as long as the connection
		_, _ = conn.Write(binary.BigEndian.AppendUint32([]byte{aliveResponse, 0}, 3+registrations.Add(1))) // 0 to 3 are reserved
		_, _ = io.Copy(io.Discard, conn)
	}
}
