package tenure_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

type redisServer struct {
	address string
	*process
}

// startRedis starts a server on a free port. It tries again if another process takes the port first.
func startRedis(t *testing.T, settings ...string) *redisServer {
	t.Helper()
	var output []string
	for attempt := 0; attempt < 5; attempt++ {
		listener := listen(t)
		address := listener.Addr().String()
		listener.Close()
		host, port, _ := net.SplitHostPort(address)
		command := exec.Command("redis-server", "--bind", host, "--port", port, "--save", "", "--dir", t.TempDir())
		command.Args = append(command.Args, settings...)
		stdout, err := command.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		server := &redisServer{address, startProcess(t, command)}
		limit := time.AfterFunc(long, func() { server.signal(syscall.SIGKILL) })
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			if output = append(output, lines.Text()); strings.Contains(lines.Text(), "Ready to accept connections") {
				limit.Stop()
				go io.Copy(io.Discard, stdout)
				return server
			}
		}
		limit.Stop()
	}
	t.Fatalf("redis-server did not start:\n%s", strings.Join(output, "\n"))
	return nil
}

// populate adds keys that are not locks.
func (r *redisServer) populate(count int) error {
	connection, err := net.Dial("tcp", r.address)
	if err != nil {
		return err
	}
	defer connection.Close()
	_ = connection.SetDeadline(time.Now().Add(long))
	fmt.Fprintf(connection, "EVAL \"for i = 1, %d do redis.call('SET', 'data:' .. i, '') end return 1\" 0\r\n", count)
	if reply, err := bufio.NewReader(connection).ReadString('\n'); reply != ":1\r\n" {
		return fmt.Errorf("reply %q: %v", reply, err)
	}
	return nil
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	return listener
}

// A proxy forwards connections, but stalls one for good once its client sends a certain text.
type proxy struct {
	url     string
	stalled atomic.Int32 // The number of connections that it has stalled.
	open    atomic.Int32 // The number of connections that clients have not closed.
}

func startProxy(t *testing.T, server *redisServer, stallAt string) *proxy {
	listener := listen(t)
	p := &proxy{url: "redis://" + listener.Addr().String()}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go p.forward(client, server.address, []byte(stallAt))
		}
	}()
	return p
}

func (p *proxy) forward(client net.Conn, address string, stallAt []byte) {
	p.open.Add(1)
	defer p.open.Add(-1)
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	go io.Copy(client, server)
	for buffer := make([]byte, 1<<16); ; {
		n, err := client.Read(buffer)
		if err != nil {
			return
		}
		if len(stallAt) > 0 && bytes.Contains(buffer[:n], stallAt) {
			p.stalled.Add(1)
			_, _ = io.Copy(io.Discard, client)
			return
		}
		if _, err := server.Write(buffer[:n]); err != nil {
			return
		}
	}
}
