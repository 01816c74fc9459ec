package databases

import (
	"bytes"
	"io"
	"net"
	"sync/atomic"
)

// A fault acts on a request in place of the relay. forward sends it to the server.
type fault func(client net.Conn, forward func())

// A relay stands between a pool and its server.
type relay struct {
	db   pool
	trap atomic.Pointer[trap]
}

type trap struct {
	text  string
	fault fault
}

func (f *fixture) startRelay() *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.ok(err)
	f.Cleanup(func() { listener.Close() })

	r := &relay{}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(client, f.address.Host)
		}
	}()

	address := *f.address
	address.Host = listener.Addr().String()
	r.db = f.connect(&address, poolSize)
	return r
}

// at returns a step of a block, after which fault meets the next request that has text in lower case.
func (r *relay) at(text string, fault fault) block {
	return do(func() { r.trap.Store(&trap{text, fault}) })
}

// cutBefore ends the connection, and the server never sees the request.
func cutBefore(client net.Conn, _ func()) { client.Close() }

// cutAfter lets the server run the request, but its reply is lost.
func cutAfter(client net.Conn, forward func()) {
	client.Close()
	forward()
}

func (r *relay) serve(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		defer client.Close()
		_, _ = io.Copy(client, server)
	}()
	// The server still runs what it has received.
	defer server.(*net.TCPConn).CloseWrite()

	for buffer := make([]byte, 1<<16); ; {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}

		forward := func() { _, _ = server.Write(buffer[:n]) }
		if armed := r.trap.Load(); armed != nil && bytes.Contains(bytes.ToLower(buffer[:n]), []byte(armed.text)) {
			r.trap.Store(nil)
			armed.fault(client, forward)
		} else {
			forward()
		}
	}
}
