package tenure_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"tenure"
)

// roleVariable makes the test program play one of the roles instead of running the tests.
const roleVariable = "TENURE_GO_TEST_ROLE"

var roles = map[string]func(context.Context, *tenure.Store) error{
	"writer": func(ctx context.Context, store *tenure.Store) error {
		// Only Release, because the process may be paused for longer than its TTL.
		lease, err := store.Acquire(ctx, "paused", tenure.TTL(12*time.Second))
		if err == nil {
			_ = lease.Release()
		}
		return err
	},
	"permit": func(ctx context.Context, store *tenure.Store) error {
		return store.With(ctx, "full", succeed, tenure.Permit(1), longTTL)
	},
	"stall":                holdAndStall,
	"waiters for one name": func(ctx context.Context, store *tenure.Store) error { return crowd(ctx, store, 1) },
	"waiters for all names": func(ctx context.Context, store *tenure.Store) error {
		return crowd(ctx, store, waiters)
	},
	"requests": manyRequests,
}

func play(role, url string) int {
	ctx, cancel := context.WithTimeout(background, 2*long)
	defer cancel()
	store, err := tenure.Connect(ctx, url)
	if err == nil {
		defer store.Close()
		err = roles[role](ctx, store)
	}
	if err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
}

// A process is killed at the end of its test.
type process struct {
	command *exec.Cmd
	output  bytes.Buffer
	exited  chan struct{}
}

func startProcess(t *testing.T, command *exec.Cmd) *process {
	t.Helper()
	p := &process{command: command, exited: make(chan struct{})}
	if command.Stderr = &p.output; command.Stdout == nil {
		command.Stdout = &p.output
	}
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = command.Wait()
		close(p.exited)
	}()
	t.Cleanup(func() {
		p.signal(syscall.SIGKILL)
		<-p.exited
	})
	return p
}

// startRole starts this program again. Its number of threads does not depend on the machine's cores.
func (f *fixture) startRole(role string, environment ...string) *process {
	f.Helper()
	program, err := os.Executable()
	f.ok(err)
	command := exec.Command(program, f.url)
	command.Env = append(append(os.Environ(), roleVariable+"="+role, "GOMAXPROCS=4"), environment...)
	return startProcess(f.T, command)
}

func (p *process) signal(signal syscall.Signal) { _ = p.command.Process.Signal(signal) }

func (p *process) pause(f *fixture) {
	f.Helper()
	p.signal(syscall.SIGSTOP)
	f.eventually("the process is paused", p.paused)
}

func (p *process) paused() bool { return isPaused(p.command.Process.Pid) }

func isPaused(pid int) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return bytes.Contains(status, []byte("State:\tT"))
}

// wait requires this exit code, and returns the output.
func (p *process) wait(f *fixture, code int) string {
	f.Helper()
	select {
	case <-p.exited:
	case <-time.After(3 * long):
		f.Fatalf("%v did not exit", p.command)
	}
	f.require(p.command.ProcessState.ExitCode() == code, "%v: %v\n%s", p.command, p.command.ProcessState, &p.output)
	return p.output.String()
}

// freeze pauses the test's Redis, until thaw or the end of the test.
func (f *fixture) freeze() {
	f.Helper()
	f.Cleanup(f.thaw)
	f.redis.pause(f)
}

func (f *fixture) thaw() { f.redis.signal(syscall.SIGCONT) }
