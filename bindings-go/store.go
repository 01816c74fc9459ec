package tenure

// #include <tenure_client.h>
import "C"

import (
	"context"
	"crypto/sha256"
)

// A Store is a connection to the place where locks are kept. Open one with [Connect], and share it
// between all goroutines and locks.
//
// A method that returns early because its context has ended may still take effect in the store.
// The exception is a wait for a lock, which leaves nothing behind.
//
// Requests other than acquires and releases occupy a thread, at most 16 at once for each store.
type Store struct {
	handle     C.tenure_client_store
	guarantees Guarantees
	address    addressHash
	// Each store has its own, so that a frozen server does not delay requests to the others.
	threads limiter
}

// An addressHash stands for a store's URL, which may contain a password.
type addressHash [sha256.Size]byte

var (
	errStoreClosed = newError(ErrClosed, "the store is closed")

	// connecting limits the calls that have no store yet.
	connecting = newLimiter()
)

// Connect opens the store at url, which is anything that the tenure command accepts: for example
// "rediss://:password@host", "postgres://user@host/database" or the path of a folder. A server whose
// settings are unsafe for locks is refused. Broken connections are reopened automatically.
//
// For tests, "memory://NAME" is one store for each name and process.
//
// ctx bounds only this call.
func Connect(ctx context.Context, url string) (*Store, error) {
	if err := prepare(url); err != nil {
		return nil, err
	}
	return blocking(ctx, connecting, func() (*Store, error) {
		var handle C.tenure_client_store
		err := invoke(func(memory *arena) status { return C.tenure_client_connect(memory.text(url), &handle) })
		if err != nil {
			return nil, err
		}
		store := &Store{handle: handle, address: sha256.Sum256([]byte(url)), threads: newLimiter()}
		if inBubble() {
			store.threads = connecting // The store may outlive the bubble, and its channels cannot.
		}
		if store.guarantees, err = readGuarantees(handle); err != nil {
			_ = store.closeHandle()
			return nil, err
		}
		return store, nil
	}, func(late *Store) { _ = late.closeHandle() })
}

// InitStore creates the tables or the container that the store at url needs, like
// `tenure store init`. It keeps whatever exists.
func InitStore(ctx context.Context, url string) error {
	if err := prepare(url); err != nil {
		return err
	}
	return request(ctx, connecting, func() error {
		return invoke(func(memory *arena) status { return C.tenure_client_init_store(memory.text(url)) })
	})
}

// Schema returns the SQL that [InitStore] runs, for a migration tool. It does not connect, and url
// can be a scheme alone, such as "postgres".
func Schema(url string) (string, error) {
	if err := prepare(url); err != nil {
		return "", err
	}
	var sql *C.char
	if err := call(func(memory *arena) status { return C.tenure_client_schema(memory.text(url), &sql) }); err != nil {
		return "", err
	}
	return takeText(sql), nil
}

func prepare(url string) error {
	if err := load(); err != nil {
		return err
	}
	followLogLevel()
	return checkText("the URL", url)
}

// Close makes later calls of the store fail with [ErrClosed]. Its leases, observers and waits go on,
// and the connections are closed after the last of them.
//
// It waits up to 2 s for releases that run in the background, such as that of a cancelled wait, so
// call it before the program ends.
func (s *Store) Close() error {
	if err := s.closeHandle(); err != nil {
		return err
	}
	// These are the releases of the whole process, so one that is left is not this store's error.
	if err := invoke(func(*arena) status { return C.tenure_client_finish_releases() }); err != nil {
		logger().Warn("a lock may stay taken until its TTL has passed", "error", err)
	}
	return nil
}

func (s *Store) closeHandle() error {
	return explainClosed(call(func(*arena) status { return C.tenure_client_close(s.handle) }), errStoreClosed)
}

// invoke runs a function that takes the store's handle and waits for the store.
func (s *Store) invoke(f cFunc) error { return explainClosed(invoke(f), errStoreClosed) }

// request runs such a function off the caller's goroutine.
func (s *Store) request(ctx context.Context, f cFunc) error {
	return request(ctx, s.threads, func() error { return s.invoke(f) })
}
