//! The situations that the simulation of drivers must reach. `plan::Driver` defines the three kinds
//! of driver.

crate::tally::situations! {
    DRAINING = "a draining driver gets the lock while a node is silent";
    BLOCKING = "a blocking driver gets the lock while a node is silent";
    INTERLEAVING = "an interleaving driver gets the lock while a node is silent";
    ROLLING = "a lease outlasts two outages of a minority";
    IN_USE = "an acquire is rejected because the machine is in use";
    REFUSED = "a single try ends because a majority refuses it";
    BROKEN_QUEUE = "a single try ends in a queue that never grants";
    RECOVERED = "a lease with a capped TTL survives a lost renewal";
    OBSERVED = "an observer follows a leader whose TTL is shorter than its pause";
}
