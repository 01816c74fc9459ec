package databases

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"tenure"
)

// The long suite runs this test, because it needs the Python package.
func TestAPythonHolderSharesTheFence(t *testing.T) {
	each(t, func(f *fixture) {
		ask := f.startPython()
		expect := func(request, want string) {
			f.Helper()
			got := ask(request)
			f.require(got == want, "Python answered %q to %q, want %q", got, request, want)
		}

		// Each is paused before its transaction, while the other gets a later token.
		first := f.holder(1)
		expect("deposit 2", "committed")
		f.is(first.Fenced(f.ctx, f.forbidden()), tenure.ErrStaleToken)
		f.ok(f.holder(3).Fenced(f.ctx, f.deposit()))
		expect("deposit 2", "StaleToken")

		// Each is paused inside its transaction.
		resume := f.pause(f.holder(4))
		expect("hurry 5", "FenceTimeout")
		f.ok(resume())
		expect("pause 5", "paused")
		f.is(f.holder(6).Fenced(f.ctx, f.forbidden(), tenure.FenceTimeout(short)), tenure.ErrFenceTimeout)
		expect("resume", "committed")
		f.hasTotal(4)

		// Both write at once with one token, so that only the fence's row keeps them apart.
		holder := f.holder(7)
		wait := inParallel(20, func() error { return holder.Fenced(f.ctx, f.deposit()) })
		for i := 0; i < 20; i++ {
			expect("deposit 7", "committed")
		}
		f.ok(wait())
		f.hasTotal(44)
	})
}

// startPython returns a function that sends a line to holder.py, and returns its answer.
func (f *fixture) startPython() func(string) string {
	python := exec.CommandContext(f.ctx, os.Getenv("TENURE_PYTHON"), "holder.py", f.address.String(), f.name)
	python.Stderr = os.Stderr
	input, inputErr := python.StdinPipe()
	output, outputErr := python.StdoutPipe()
	f.ok(errors.Join(inputErr, outputErr))
	f.ok(python.Start())
	f.Cleanup(func() {
		input.Close()
		f.ok(python.Wait())
	})

	answers := bufio.NewReader(output)
	return func(request string) string {
		fmt.Fprintln(input, request)
		answer, _ := answers.ReadString('\n')
		return strings.TrimSpace(answer)
	}
}
