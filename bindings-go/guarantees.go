package tenure

// #include <tenure_client.h>
import "C"

import (
	"slices"
	"strconv"
)

// Fencing says how durable a store's tokens are. Higher is stronger.
type Fencing uint32

const (
	// FencingNone means that the store has no increasing token.
	FencingNone Fencing = C.TENURE_CLIENT_FENCING_NONE
	// FencingLostWithData means that tokens increase until the store loses its data.
	FencingLostWithData Fencing = C.TENURE_CLIENT_FENCING_LOST_WITH_DATA
	// FencingDurable means that tokens increase as long as the store's disk is intact.
	FencingDurable Fencing = C.TENURE_CLIENT_FENCING_DURABLE
)

// String returns the name of the level.
func (f Fencing) String() string { return levelName(uint32(f), "none", "lost with data", "durable") }

// Tenancy says what ends a lock whose holder has failed. Higher is stronger.
type Tenancy uint32

const (
	// TenancySession is the end of a session, which the holder learns of later than the store.
	TenancySession Tenancy = C.TENURE_CLIENT_TENANCY_SESSION
	// TenancyTTL is a TTL. The holder is told to stop before it passes.
	TenancyTTL Tenancy = C.TENURE_CLIENT_TENANCY_TTL
)

// String returns the name of the level.
func (t Tenancy) String() string { return levelName(uint32(t), "session", "TTL") }

// Failover says what a failover does to held locks. Higher is stronger.
type Failover uint32

const (
	// FailoverMayLose means that it may lose a held lock.
	FailoverMayLose Failover = C.TENURE_CLIENT_FAILOVER_MAY_LOSE
	// FailoverImpossible means that the store is a single server, or local.
	FailoverImpossible Failover = C.TENURE_CLIENT_FAILOVER_IMPOSSIBLE
	// FailoverKeeps means that it keeps every lease.
	FailoverKeeps Failover = C.TENURE_CLIENT_FAILOVER_KEEPS
)

// String returns the name of the level.
func (f Failover) String() string { return levelName(uint32(f), "may lose", "impossible", "keeps") }

// Fairness is the order in which waiters acquire a lock. Higher is stronger.
type Fairness uint32

const (
	// FairnessNone is no particular order.
	FairnessNone Fairness = C.TENURE_CLIENT_FAIRNESS_NONE
	// FairnessFIFO is the order of arrival.
	FairnessFIFO Fairness = C.TENURE_CLIENT_FAIRNESS_FIFO
)

// String returns the name of the level.
func (f Fairness) String() string { return levelName(uint32(f), "none", "FIFO") }

func levelName(level uint32, names ...string) string {
	if level == 0 || level > uint32(len(names)) {
		return strconv.FormatUint(uint64(level), 10)
	}
	return names[level-1]
}

// Guarantees describes a store, as it was when it was connected.
type Guarantees struct {
	Fencing   Fencing
	Tenancy   Tenancy
	Failover  Failover
	Fairness  Fairness
	Shared    bool     // Readers can share a lock.
	Fences    bool     // The store keeps fences, which periods need too.
	Elections bool     // The store supports elections.
	Warnings  []string // Warnings about the server's settings.
}

// Requirements are the weakest guarantees that [Require] accepts. A field that is zero accepts any.
type Requirements struct {
	Fencing  Fencing
	Tenancy  Tenancy
	Failover Failover
	Fairness Fairness
}

// Guarantees returns what the store guarantees. It sends no request.
func (s *Store) Guarantees() Guarantees {
	guarantees := s.guarantees
	guarantees.Warnings = slices.Clone(guarantees.Warnings)
	return guarantees
}

func readGuarantees(store C.tenure_client_store) (Guarantees, error) {
	var given C.tenure_client_guarantees
	if err := call(func(*arena) status { return C.tenure_client_get_guarantees(store, &given) }); err != nil {
		return Guarantees{}, err
	}
	return Guarantees{
		Fencing:   Fencing(given.fencing),
		Tenancy:   Tenancy(given.tenancy),
		Failover:  Failover(given.failover),
		Fairness:  Fairness(given.fairness),
		Shared:    given.shared != 0,
		Fences:    given.fences != 0,
		Elections: given.elections != 0,
		Warnings:  lines(given.warnings),
	}, nil
}
