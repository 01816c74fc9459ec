use core::time::Duration;

use tenure_core::{Leader, Nonce, Token};

use super::{
    Answer, Cell, Conversation, DialectError, ErrorCode, ErrorReply, Step, lease::time_left,
};

/// An operation that publishes a leader's value. It returns `false` if the caller does not hold the
/// lock, or has already published a later value, so that a late request cannot replace it (S32).
#[derive(Clone, Copy, Debug)]
pub struct Proclaim {
    pub(crate) error: fn(ErrorCode) -> ErrorReply,
}

impl<'a> Conversation<'a> for Proclaim {
    type Reply = bool;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, bool> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered((self.error)(code))),
            // PostgreSQL and SQL Server report success with a row, and MySQL with its last insert
            // ID.
            Answer::Row([_]) => Ok(true),
            Answer::Row(_) => Err(DialectError::Garbled),
            Answer::Done { last_id, .. } => Ok(last_id != 0),
        })
    }
}

/// An operation that reads the current leader. It returns the result of the caller's closure, or
/// `None` if there is no leader.
#[derive(Clone, Copy, Debug)]
pub struct ReadLeader<K> {
    pub(crate) keep: K,
    pub(crate) error: fn(ErrorCode) -> ErrorReply,
}

impl<'a, K, R> Conversation<'a> for ReadLeader<K>
where
    K: FnMut(Leader, Option<Duration>, &[u8]) -> R,
{
    type Reply = Option<R>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Option<R>> {
        Step::Done(match answer {
            Answer::Error(code) => Err(DialectError::Answered((self.error)(code))),
            Answer::Done { .. } => Ok(None),
            Answer::Row(cells) => match read(cells) {
                Some((leader, remaining, value)) => Ok(Some((self.keep)(leader, remaining, value))),
                None => Err(DialectError::Garbled),
            },
        })
    }
}

fn read<'v>(cells: &[Cell<'v>]) -> Option<(Leader, Option<Duration>, &'v [u8])> {
    let &[remaining, token, nonce, edition, value] = cells else { return None };
    let leader = Leader {
        nonce: Nonce::from_bytes(nonce.text()?.try_into().ok()?),
        token: Token::new(u64::try_from(token.integer()?).ok()?)?,
        edition: u32::try_from(edition.integer()?).ok()?,
    };
    let remaining = match remaining {
        Cell::Null => None,
        Cell::Integer(_) | Cell::Text(_) => Some(time_left(remaining)?),
    };
    Some((leader, remaining, value.text()?))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    type Lookup = Option<(Leader, Option<Duration>, Vec<u8>)>;

    fn parse(cells: &[Cell<'_>]) -> Result<Lookup, DialectError> {
        let keep = |leader, remaining, value: &[u8]| (leader, remaining, value.to_vec());
        let mut lookup = ReadLeader { keep, error: crate::postgres::error };
        match lookup.next(Answer::Row(cells)) {
            Step::Done(result) => result,
            Step::Send(_) => panic!("not done"),
        }
    }

    #[test]
    fn a_leader_and_its_value_are_read() {
        let [left, token, edition] = [1_500, 34, 2].map(Cell::Integer);
        let nonce = Cell::Text(&[7; 16]);
        let value = Cell::Text(b"\0 10.0.0.7");
        let leader = Leader {
            nonce: Nonce::from_bytes([7; 16]),
            token: Token::new(34).unwrap(),
            edition: 2,
        };
        let seen = |remaining| Ok(Some((leader, remaining, b"\0 10.0.0.7".to_vec())));
        let term = Some(Duration::from_micros(1_500));
        assert_eq!(parse(&[left, token, nonce, edition, value]), seen(term));
        assert_eq!(parse(&[Cell::Null, token, nonce, edition, value]), seen(None));
        let over = Cell::Integer(-3);
        assert_eq!(parse(&[over, token, nonce, edition, value]), seen(Some(Duration::ZERO)));
        assert_eq!(parse(&[left, token, value, edition, value]), Err(DialectError::Garbled));
    }

    proptest! {
        #[test]
        fn hostile_rows_name_no_leader(
            cells in proptest::collection::vec(crate::sql::any_cell(), 0..7),
        ) {
            // No generated cell has the 16 bytes of a nonce.
            prop_assert_eq!(parse(&cells), Err(DialectError::Garbled));
        }
    }
}
