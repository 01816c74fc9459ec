//! Decides which entries of a lock's queue hold the lock, on the stores that order their
//! contenders: etcd and ZooKeeper. An entry is called a *place*.
//!
//! An exclusive place holds the lock when it is the first. A shared place holds it when no earlier
//! place is exclusive. A place that is not marked as shared is exclusive. A writer is therefore the
//! only holder (S33), even if its client knows nothing of readers (S34).

/// A contender's place in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_structs, reason = "dialects and models build it")]
pub struct Place {
    /// Its position. Lower is earlier, and a new place is later than all others.
    pub order: i64,
    /// Whether it is a reader's.
    pub shared: bool,
}

/// Returns the last place that `own` must wait for, which is the one to watch, or `None` if `own`
/// holds the lock.
///
/// `queue` must contain every earlier place, in any order. Each comes with a value of the caller's,
/// such as its key, and that value is returned.
///
/// ```
/// use tenure_dialects::places::{Place, blocker};
///
/// let place = |order, shared| Place { order, shared };
/// let queue = [(place(1, true), "a"), (place(2, true), "b"), (place(3, false), "c"), (place(4, true), "d")];
/// assert_eq!(blocker(place(2, true), queue), None);
/// assert_eq!(blocker(place(3, false), queue), Some("b"));
/// assert_eq!(blocker(place(5, true), queue), Some("c"));
/// ```
pub fn blocker<T>(own: Place, queue: impl IntoIterator<Item = (Place, T)>) -> Option<T> {
    let earlier = queue.into_iter().filter(|(place, _)| place.order < own.order);
    let conflicting = earlier.filter(|(place, _)| !(own.shared && place.shared));
    conflicting.max_by_key(|(place, _)| place.order).map(|(_, value)| value)
}
