//! Assertions that are shared by the unit tests of every server's lease table.

use core::time::Duration;

use tenure_core::{LeaseConfig, Nonce, Reply, RequestKind};

use super::{Cell, DialectError, NAME_MAX, Step};

pub(crate) const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
/// 30 s and 999 ns, so that the tests see the rounding to whole microseconds.
const TTL: Duration = Duration::from_nanos(30_000_000_999);
pub(crate) const ACQUIRE_REQUEST: RequestKind =
    RequestKind::Acquire { nonce: NONCE, term: TTL, block: false };
pub(crate) const RENEW_REQUEST: RequestKind = RequestKind::Renew { nonce: NONCE, term: TTL };
pub(crate) const RELEASE_REQUEST: RequestKind = RequestKind::Release { nonce: NONCE };

/// Checks that `start` sends nothing for a TTL, request or name that the table cannot take.
pub(crate) fn invalid_requests_are_refused(start: impl Fn(&[u8], RequestKind) -> Step<'_, Reply>) {
    let refused = |lock: &[u8], request| match start(lock, request) {
        Step::Done(Err(error)) => Some(error),
        Step::Done(Ok(_)) | Step::Send(_) => None,
    };
    let too_long = LeaseConfig::MAX_TTL.saturating_add(Duration::from_micros(1));
    for term in [Duration::ZERO, Duration::from_nanos(999), too_long, Duration::MAX] {
        let acquire = RequestKind::Acquire { nonce: NONCE, term, block: false };
        assert_eq!(refused(b"a", acquire), Some(DialectError::TermOutOfRange), "{term:?}");
    }
    let block = RequestKind::Acquire { nonce: NONCE, term: TTL, block: true };
    for request in [block, RequestKind::Claim { nonce: NONCE, term: TTL }] {
        assert_eq!(refused(b"a", request), Some(DialectError::Unsupported));
    }
    assert_eq!(refused(&[b'x'; NAME_MAX + 1], RELEASE_REQUEST), Some(DialectError::NameTooLong));
}

/// Checks that the parser `row` returns a grant only if `cells` start with 1 and that grant's
/// token.
pub(crate) fn grants_only_if_the_row_does(
    cells: &[Cell<'_>],
    row: impl Fn(&[Cell<'_>], RequestKind) -> Result<Reply, DialectError>,
) {
    for request in [ACQUIRE_REQUEST, RENEW_REQUEST, RELEASE_REQUEST] {
        match row(cells, request) {
            Ok(Reply::Granted { nonce, token, .. }) => {
                let stated = [0, 1].map(|at| cells.get(at).and_then(|cell| cell.integer()));
                assert_eq!((nonce, stated), (NONCE, [Some(1), Some(token.get().cast_signed())]));
            }
            Ok(_) => {}
            Err(error) => assert_eq!(error, DialectError::Garbled),
        }
    }
}
