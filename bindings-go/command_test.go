package tenure_test

import (
	"bufio"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

func TestALeaseAndTheCommandExcludeEachOther(t *testing.T) {
	program := os.Getenv("TENURE")
	if program == "" {
		t.Fatal("set TENURE to the path of the tenure command")
	}
	onBoth(t, func(f *fixture) {
		run := func(arguments ...string) *exec.Cmd {
			command := exec.Command(program, append([]string{"run"}, arguments...)...)
			command.Env = append(os.Environ(), "TENURE_STORE="+f.url)
			return command
		}
		lease := f.take("nightly")
		startProcess(f.T, run("--no-wait", "nightly", "--", "true")).wait(f, 75)

		command := run("nightly", "--", "sh", "-c", `echo "$TENURE_TOKEN"; cat`)
		stdin, err := command.StdinPipe()
		f.ok(err)
		defer stdin.Close()
		stdout, err := command.StdoutPipe()
		f.ok(err)
		holder := startProcess(f.T, command)
		f.ok(lease.Release())
		var line string
		f.ok(receive(f, spawn(func() (err error) {
			line, err = bufio.NewReader(stdout).ReadString('\n')
			return err
		})))
		token, err := strconv.ParseUint(strings.TrimSpace(line), 10, 64)
		f.ok(err)
		f.require(token > lease.Token() && f.busy("nightly"), "the command has token %d", token)
		f.ok(stdin.Close())
		holder.wait(f, 0)
		f.require(f.take("nightly").Token() > token, "the token did not increase")
	})
}
