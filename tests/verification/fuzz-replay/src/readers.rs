//! Fuzzes the dialects' reader list, and compares it with a reference model.
//!
//! In each *round*, the list is encoded, decoded at a later time, and given some requests.

use std::time::Duration;

use tenure_core::{Nonce, Token};
use tenure_dialects::readers::{
    MAX_EXPIRY, MAX_LEN, MAX_READERS, Outcome, PREFIX, ReaderList, Request,
};

use crate::source::Source;

/// One reader in the reference model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Entry {
    nonce: Nonce,
    token: Token,
    expires_at: u64,
}

/// The work that one input may cause, in encoded entries. That is about 20 rounds for a short list,
/// and three rounds for a full list.
const BUDGET: usize = 3 * MAX_READERS;

/// What a round costs besides its entries.
const ROUND_COST: usize = 16;

/// Reads the first line as a stored value, and the rest as requests. Checks that the value decodes
/// only if it is canonical, and that each request changes only its own entry (S35).
pub(crate) fn target(bytes: &[u8]) {
    let mut lines = bytes.splitn(2, |&byte| byte == b'\n');
    let stored = lines.next().unwrap_or_default();
    let mut source = Source::new(lines.next().unwrap_or_default());
    let mut list = ReaderList::new(0);
    if let Ok(decoded) = ReaderList::decode(stored, 0) {
        assert_eq!(decoded.to_string().as_bytes(), stored);
        list = decoded;
    }

    let mut model = entries(&list);
    let mut now = 0_u64;
    let mut spent = 0;
    let mut filled = false;
    while !source.is_empty() && spent < BUDGET {
        // Advance the time, and encode and decode the list as a store would.
        now = now.saturating_add(u64::from(source.below(4)).pow(3));
        model.retain(|entry| entry.expires_at > now);
        let text = list.to_string();
        spent += ROUND_COST + model.len();
        assert!(text.starts_with(PREFIX) && text.len() <= MAX_LEN);
        list = ReaderList::decode(text.as_bytes(), now).expect("an encoded list decodes");

        // Apply the same requests to the list and to the model.
        let before = model.clone();
        let mut changed = false;
        for request in requests(&mut source, &model, &mut filled) {
            let outcome = list.apply(request);
            assert_eq!(outcome, apply(&mut model, request, now), "{request:?} after {before:?}");
            if outcome.changed() {
                changed = true;
            }
        }
        assert!(changed || model == before);
        assert_eq!(entries(&list), model);
        assert_eq!(list.expires_at(), model.iter().map(|entry| entry.expires_at).max());
    }
}

fn entries(list: &ReaderList) -> Vec<Entry> {
    list.readers()
        .map(|reader| Entry {
            nonce: reader.nonce,
            token: reader.token,
            expires_at: reader.expires_at,
        })
        .collect()
}

/// Returns one request or, at most once per input, enough acquires to nearly fill the list.
fn requests(source: &mut Source<'_>, model: &[Entry], filled: &mut bool) -> Vec<Request> {
    // Refer to a listed reader, or else to an arbitrary one.
    let (nonce, token) = match model.get(usize::from(source.any::<u8>())) {
        Some(entry) => (entry.nonce, entry.token),
        None => (Nonce::from_bytes([source.any(); 16]), source.token()),
    };
    let ttl = if source.one_in(8) {
        source.duration()
    } else {
        Duration::from_micros(source.any::<u8>().into())
    };
    let acquire = |nonce| Request::Acquire { nonce, term: ttl, next_token: token };

    // The width of each range is that request's weight.
    match source.below(9) {
        0..=2 => vec![acquire(nonce)],
        3..=5 => vec![Request::Renew { nonce, term: ttl }],
        6 => vec![Request::Release { nonce }],
        7 => vec![Request::Break { token }],
        _ if *filled => vec![acquire(nonce)],
        _ => {
            *filled = true;
            (0..127).map(|byte| acquire(Nonce::from_bytes([byte; 16]))).collect()
        }
    }
}

/// Applies `request` to the reference model, and returns the outcome that the list must report.
fn apply(model: &mut Vec<Entry>, request: Request, now: u64) -> Outcome {
    let end =
        |ttl: Duration| (u128::from(now) + ttl.as_micros()).clamp(1, MAX_EXPIRY.into()) as u64;
    let position = model.iter().position(|entry| match request {
        Request::Acquire { nonce, .. }
        | Request::Renew { nonce, .. }
        | Request::Release { nonce } => entry.nonce == nonce,
        Request::Break { token } => entry.token == token,
        _ => unreachable!("{request:?} is not generated"),
    });

    match (request, position) {
        (Request::Acquire { .. }, Some(own)) => Outcome::Listed { token: model[own].token },
        (Request::Acquire { .. }, None) if model.len() == MAX_READERS => {
            let first = model.iter().map(|entry| entry.expires_at).min().unwrap_or(now);
            Outcome::Full { retry_after: Duration::from_micros(first - now) }
        }
        (Request::Acquire { nonce, term: ttl, next_token }, None) => {
            model.push(Entry { nonce, token: next_token, expires_at: end(ttl) });
            Outcome::Joined { token: next_token }
        }
        (_, None) => Outcome::Gone,
        (Request::Renew { term: ttl, .. }, Some(own)) => {
            model[own].expires_at = model[own].expires_at.max(end(ttl));
            Outcome::Renewed
        }
        (_, Some(own)) => {
            model.remove(own);
            Outcome::Removed
        }
    }
}
