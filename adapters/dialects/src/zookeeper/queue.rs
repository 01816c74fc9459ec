use super::layout::number;

/// Returns the first queue entry, which holds the lock.
#[must_use]
pub fn first<'a>(children: &[&'a str]) -> Option<&'a str> {
    children
        .iter()
        .copied()
        .filter(|child| number(child).is_some())
        .min_by_key(|child| number(child))
}

/// Where `own` stands.
pub(super) fn stand<'a>(children: &[&'a str], own: &str) -> Stand<'a> {
    if !children.contains(&own) {
        return Stand::Gone;
    }
    let before = children.iter().copied().filter(|child| number(child) < number(own));
    match before.filter(|child| number(child).is_some()).max_by_key(|child| number(child)) {
        None => Stand::First,
        Some(child) => Stand::Behind(child),
    }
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
