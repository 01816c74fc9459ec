use tenure_core::{ReadToken, SharedFence};
use tenure_store::{FenceError, Fences};

use crate::requests::token;

/// Checks that `fences` accepts and rejects the same tokens as the in-memory [`SharedFence`].
///
/// Each step of a history is a letter and a token: `w` admits a write, `i` installs a reader, and
/// `a` admits a reader. The last history uses the highest tokens that a signed 64-bit column holds.
pub async fn follows_the_shared_fence(fences: &dyn Fences) {
    let histories = [
        "a5 w1 i4 i3 a2 w1 w3 a4 w6 a4 i5 a7 w6 i8 w6 a7 a5 i7 w7 w9 a8",
        "i3 i2 a1 w2 i1 w4 i3 a3 w4 i5 a5 a3",
        "w9223372036854775806 i9223372036854775807 a9223372036854775807 i1",
    ];
    for history in histories {
        let mut model = SharedFence::new();
        let resource = history.as_bytes();
        for (index, step) in history.split(' ').enumerate() {
            let (kind, number) = step.split_at(1);
            let token = token(number.parse().unwrap());
            let reader = ReadToken::from_grant(token);
            let (expected, verdict) = match kind {
                "w" => (model.admit(token), fences.admit(resource, token).await),
                "i" => (model.install_read(reader), fences.install_read(resource, reader).await),
                _ => (model.admit_read(reader), fences.admit_read(resource, reader).await),
            };
            let verdict = verdict.map_err(|error| {
                let FenceError::Stale(stale) = error else { panic!("{error}") };
                stale
            });
            assert_eq!(verdict, expected, "step {index} of {history}");
        }
    }
}
