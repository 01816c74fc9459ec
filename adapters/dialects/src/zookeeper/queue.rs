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

/// Returns the entries that hold the lock, in no particular order: one writer, or the readers before the
/// first writer.
pub fn holders<'a>(children: &[&'a str]) -> impl Iterator<Item = &'a str> {
    // Only these two can be the first that another entry has to wait for.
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

/// Where `own` stands.
pub(super) fn stand<'a>(children: &[&'a str], own: &str) -> Stand<'a> {
    let Some(own) = place(own).filter(|_| children.contains(&own)) else { return Stand::Gone };
    blocker(own, places(children)).map_or(Stand::First, Stand::Behind)
}

/// The newest of the children whose name begins with `prefix`.
pub(super) fn newest<'a>(children: &[&'a str], prefix: &str) -> Option<(&'a str, i32)> {
    let own = children.iter().copied().filter(|child| child.starts_with(prefix));
    own.filter_map(|child| Some((child, number(child)?))).max_by_key(|&(_, number)| number)
}

/// Where a place in the queue is.
///
/// The children may be listed by a server that is behind the others. That it lists the own node is
/// enough: it then knows of every node that was there before, since those were made earlier, and of such
/// a node it can only be late to know the end. So nobody is first by mistake, and once first stays so
/// for as long as the own node is there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stand<'a> {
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
        assert_eq!(stand(&QUEUE, "_c_a-lock-0000000003"), Stand::First);
        assert_eq!(stand(&QUEUE, "_c_b-lock-0000000009"), Stand::Behind("_c_a-lock-0000000003"));
        assert_eq!(stand(&QUEUE, "a__lock__0000000010"), Stand::Behind("_c_b-lock-0000000009"));
        assert_eq!(stand(&QUEUE, "_c_c-lock-0000000011"), Stand::Gone);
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
        assert_eq!(stand(&queue, queue[1]), Stand::First);
        assert_eq!(stand(&queue, queue[2]), Stand::Behind(queue[1]));
        assert_eq!(stand(&queue, queue[4]), Stand::Behind(queue[2]));
        assert_eq!(stand(&queue, queue[5]), Stand::Behind(queue[4]));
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

    /// After the numbers have wrapped, who has an old one waits: too long, but never beside another.
    #[test]
    fn a_negative_number_comes_first() {
        let children = ["x-lock-2147483647", "y-lock--2147483648"];
        assert_eq!(stand(&children, "x-lock-2147483647"), Stand::Behind("y-lock--2147483648"));
    }
}
