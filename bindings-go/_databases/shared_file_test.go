package databases

import (
	"bufio"
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tenure"
)

const (
	// These variables make the test program a worker.
	workerFile = "TENURE_TEST_WORKER_FILE"
	workerName = "TENURE_TEST_WORKER_NAME"

	commitsBetweenKills = 10
)

// Each process uses the application's SQLite and Tenure's on one file.
func TestFourProcessesOnOneFileLoseNoCommitWhenKilled(t *testing.T) {
	if file := os.Getenv(workerFile); file != "" {
		fmt.Fprintln(os.Stderr, commitBesideLocks(file, os.Getenv(workerName)))
		os.Exit(1)
	}

	t.Parallel()
	for _, mode := range []string{"DELETE", "WAL"} {
		file := filepath.Join(t.TempDir(), "app.db")
		db, err := sql.Open("sqlite3", sharedSource(file, mode))
		if err != nil {
			t.Fatal(err)
		}
		// An open connection here would keep the workers from deleting the log by mistake.
		db.SetMaxIdleConns(0)
		if _, err := db.Exec("CREATE TABLE orders (id TEXT PRIMARY KEY, note BLOB)"); err != nil {
			t.Fatal(err)
		}

		committed := killOneByOne(t, sharedSource(file, mode))

		db.SetMaxIdleConns(1)
		var found string
		if err := db.QueryRow("PRAGMA integrity_check").Scan(&found); err != nil || found != "ok" {
			t.Fatalf("%s: the integrity check says %q, %v", mode, found, err)
		}
		for _, order := range committed {
			if err := db.QueryRow("SELECT id FROM orders WHERE id = ?", order).Scan(&found); err != nil {
				t.Fatalf("%s: the committed order %q is lost: %v", mode, order, err)
			}
		}
		_ = db.Close()
	}
}

func sharedSource(file, mode string) string {
	return file + "?_busy_timeout=600000&_journal_mode=" + mode
}

type worker struct {
	process *exec.Cmd
	orders  *bufio.Scanner
}

// killOneByOne runs four workers, and returns the orders that they reported before they were killed.
func killOneByOne(t *testing.T, source string) (committed []string) {
	var workers []worker
	for _, name := range []string{"a", "b", "c", "d"} {
		workers = append(workers, startWorker(t, source, name))
	}

	for index, victim := range workers {
		for round := 0; round < commitsBetweenKills; round++ {
			for _, each := range workers[index:] {
				if !each.orders.Scan() {
					t.Fatal("a worker has failed")
				}
				committed = append(committed, each.orders.Text())
			}
		}
		_ = victim.process.Process.Kill()
		for victim.orders.Scan() {
			committed = append(committed, victim.orders.Text())
		}
	}
	return committed
}

func startWorker(t *testing.T, source, name string) worker {
	process := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	process.Env = append(os.Environ(), workerFile+"="+source, workerName+"="+name)
	process.Stderr = os.Stderr
	output, err := process.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		_ = process.Process.Kill()
		_ = process.Wait()
	})
	return worker{process, bufio.NewScanner(output)}
}

// commitBesideLocks commits and prints orders while it takes locks, until something fails.
func commitBesideLocks(source, name string) error {
	ctx := context.Background()
	file, _, _ := strings.Cut(source, "?")
	store, err := tenure.Connect(ctx, "sqlite://"+file)
	if err != nil {
		return err
	}
	db, err := sql.Open("sqlite3", source)
	if err != nil {
		return err
	}

	nothing := func(context.Context, *tenure.Lease) error { return nil }
	locked := make(chan error)
	for number := 0; ; number++ {
		go func() { locked <- store.With(ctx, name, nothing, tenure.TTL(10*time.Minute)) }()
		order := fmt.Sprint(name, "-", number)
		if _, err := db.Exec("INSERT INTO orders VALUES (?, zeroblob(2000))", order); err != nil {
			return err
		}
		fmt.Println(order)
		if err := <-locked; err != nil {
			return err
		}
	}
}
