//! Finds the holders of a lock, and a waiter's position, among the children of the lock's node.
//!
//! A child with a sequence number is a queue *entry*. Its `Place` is that number and whether it is
//! a reader's.

use super::layout::{is_reader, number};
use crate::places::{Place, blocker};

/// Returns the first queue entry, which holds the lock. See also [`holders`].
#[must_use]
pub fn first<'a>(children: &[&'a str]) -> Option<&'a str> {
    children
        .iter()
        .copied()
        .filter(|child| number(child).is_some())
        .min_by_key(|child| number(child))
}

/// Returns the entries that hold the lock, in no particular order: one writer, or the readers
/// before the first writer.
pub fn holders<'a>(children: &[&'a str]) -> impl Iterator<Item = &'a str> {
    // An entry that must wait is blocked by the earliest reader or by the earliest writer.
    let earliest = [true, false].map(|shared| {
        places(children)
            .filter(|(place, _)| place.shared == shared)
            .min_by_key(|(place, _)| place.order)
    });
    let holds = move |own| blocker(own, earliest.into_iter().flatten()).is_none();
    places(children).filter(move |&(own, _)| holds(own)).map(|(_, child)| child)
}

fn places<'a>(children: &[&'a str]) -> impl Iterator<Item = (Place, &'a str)> {
    children.iter().filter_map(|&child| Some((place(child)?, child)))
}

fn place(child: &str) -> Option<Place> {
    Some(Place { order: number(child)?.into(), shared: is_reader(child) })
}

/// Returns the position of the entry `own` among `children`.
pub(super) fn position<'a>(children: &[&'a str], own: &str) -> Position<'a> {
    if !children.contains(&own) {
        return Position::Gone;
    }
    let Some(own) = place(own) else { return Position::Gone };
    blocker(own, places(children)).map_or(Position::First, Position::Behind)
}

/// Returns the name and number of the newest child whose name starts with `prefix`.
pub(super) fn newest<'a>(children: &[&'a str], prefix: &str) -> Option<(&'a str, i32)> {
    let own = children.iter().copied().filter(|child| child.starts_with(prefix));
    own.filter_map(|child| Some((child, number(child)?))).max_by_key(|&(_, number)| number)
}

/// The position of an entry in the queue.
///
/// The list of children may come from a lagging server. That is safe if the list contains the entry
/// itself: the server then knows all earlier entries, and can only have missed their deletion. So
/// no entry is first by mistake, and a first entry stays first for as long as it exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Position<'a> {
    First,
    Behind(&'a str),
    Gone,
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUEUE: [&str; 5] = [
        "_c_b-lock-0000000009",
        "readme",
        "a__lock__0000000010",
        "_c_a-lock-0000000003",
        "sub-lock",
    ];

    #[test]
    fn the_lowest_number_is_first_whatever_the_name() {
        assert_eq!(first(&QUEUE), Some("_c_a-lock-0000000003"));
        assert_eq!(first(&["readme"]), None);
        assert_eq!(position(&QUEUE, "_c_a-lock-0000000003"), Position::First);
        assert_eq!(
            position(&QUEUE, "_c_b-lock-0000000009"),
            Position::Behind("_c_a-lock-0000000003")
        );
        assert_eq!(
            position(&QUEUE, "a__lock__0000000010"),
            Position::Behind("_c_b-lock-0000000009")
        );
        assert_eq!(position(&QUEUE, "_c_c-lock-0000000011"), Position::Gone);
    }

    #[test]
    fn a_reader_waits_for_the_last_writer_before_it() {
        let queue = [
            "a__rlock__0000000001",
            "_c_b-read-lock-0000000002",
            "_c_c-__WRIT__0000000003",
            "_c_d-__READ__0000000004",
            "e__rlock____lock__0000000005",
            "_c_f-lock-0000000006",
        ];
        assert_eq!(position(&queue, queue[1]), Position::First);
        assert_eq!(position(&queue, queue[2]), Position::Behind(queue[1]));
        assert_eq!(position(&queue, queue[4]), Position::Behind(queue[2]));
        assert_eq!(position(&queue, queue[5]), Position::Behind(queue[4]));
        assert!(holders(&queue).eq([queue[0], queue[1]]));
        assert!(holders(&queue[2..]).eq([queue[2]]));
        assert!(holders(&["readme"]).next().is_none());
    }

    #[test]
    fn an_attempts_newest_node_is_found() {
        let children = ["_c_a-lock-0000000003", "_c_a-lock-0000000012", "_c_b-lock-0000000014"];
        assert_eq!(newest(&children, "_c_a-lock-"), Some(("_c_a-lock-0000000012", 12)));
        assert_eq!(newest(&children, "_c_c-lock-"), None);
        assert_eq!(newest(&["_c_a-lock-"], "_c_a-lock-"), None);
    }

    /// After the numbers wrap, an older entry waits longer than it should, but exclusion holds.
    #[test]
    fn a_negative_number_comes_first() {
        let children = ["x-lock-2147483647", "y-lock--2147483648"];
        assert_eq!(
            position(&children, "x-lock-2147483647"),
            Position::Behind("y-lock--2147483648")
        );
    }
}
