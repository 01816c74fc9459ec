package tenure_test

import (
	"testing"

	"tenure"
)

func TestAMemoryStoreIsSharedByItsName(t *testing.T) {
	f := connect(t, newMemoryURL())
	lease := f.take("lock")
	f.require(connect(t, f.url).busy("lock"), "the same name is another store")
	f.require(!connect(t, newMemoryURL()).busy("lock"), "another name is the same store")
	f.ok(errorOf(f.store.Break(f.ctx, "lock", lease.Token())))
	f.is(lease.Release(), tenure.ErrLeaseLost)
}
