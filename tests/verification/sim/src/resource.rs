//! The fenced resource, and the checks of its fence:
//!
//! - It refuses a write as stale only if it has seen a higher token (S17).
//! - It applies no older write once a newer token is installed (S18).
//! - If asked to, it rejects one holder's duplicated and reordered writes (S19).

use tenure_core::{Fence, Token, WriteRefused};

use crate::violation::{Violation, require};

/// The resource that the lock protects: a register behind a real `Fence`.
///
/// Its checks assume that a newer holder has a higher token (S13, checked elsewhere).
#[derive(Debug, Default)]
pub(crate) struct Resource {
    fence: Fence,
    newest_installed: Option<Token>,
    newest_admitted: Option<Token>,
    newest_written: Option<Token>,
    /// The token and number of the last write applied since the last restart.
    last: Option<(Token, u64)>,
}

/// The result of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Applied,
    Stale,
    /// A write with the same token and an equal or higher number was already applied.
    OutOfOrder,
}

/// The verdict on a write, and the facts about it that coverage counts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Written {
    pub(crate) verdict: Verdict,
    /// Whether this write would have replaced a newer holder's value without the fence.
    pub(crate) overwritten: bool,
    /// Whether it was refused although the newer holder had not written yet.
    pub(crate) by_install_alone: bool,
}

impl Resource {
    pub(crate) fn highest(&self) -> Option<Token> {
        self.fence.highest()
    }

    /// Simulates a new holder's read, and returns whether it is accepted. With `installs_first`,
    /// the holder installs its token before it reads, as it should. `tokens_rise` is whether the
    /// store still guarantees rising tokens, without which the fence is not checked.
    pub(crate) fn read(
        &mut self,
        token: Token,
        installs_first: bool,
        tokens_rise: bool,
    ) -> Result<bool, Violation> {
        let accepted = !installs_first || self.fence.install(token).is_ok();
        if accepted && installs_first && tokens_rise {
            require(!is_older(token, self.newest_admitted), "S18", || {
                format!("token {token} was installed after {:?}", self.newest_admitted)
            })?;
        }
        if accepted {
            self.newest_installed = self.newest_installed.max(Some(token));
            self.newest_admitted = self.newest_admitted.max(self.newest_installed);
        }
        Ok(accepted)
    }

    /// Passes a write to the fence and checks the verdict. Staleness is checked only if
    /// `tokens_rise`, and the order of one holder's writes only if `ordered`.
    pub(crate) fn write(
        &mut self,
        token: Token,
        number: u64,
        ordered: bool,
        tokens_rise: bool,
    ) -> Result<Written, Violation> {
        let verdict = if ordered {
            match self.fence.admit_in_order(token, number) {
                Ok(()) => Verdict::Applied,
                Err(WriteRefused::OutOfOrder(_)) => Verdict::OutOfOrder,
                Err(_) => Verdict::Stale,
            }
        } else if self.fence.admit(token).is_ok() {
            Verdict::Applied
        } else {
            Verdict::Stale
        };

        if tokens_rise {
            require(
                verdict == Verdict::Stale || !is_older(token, self.newest_installed),
                "S18",
                || format!("a write under {token} was applied after a newer holder was installed"),
            )?;
            require(
                verdict != Verdict::Stale || is_older(token, self.newest_admitted),
                "S17",
                || format!("a write under {token} was refused, though nothing newer was seen"),
            )?;
        }
        if ordered {
            let late = self.last.is_some_and(|(last, n)| last == token && number <= n);
            require(
                verdict == Verdict::Stale || late == (verdict != Verdict::Applied),
                "S19",
                || format!("write {number} under {token} after {:?}: {verdict:?}", self.last),
            )?;
        }

        // Record the write, for later checks and for coverage.
        if verdict == Verdict::Applied {
            self.newest_admitted = self.newest_admitted.max(Some(token));
            self.last = Some((token, number));
        }
        let overwritten = is_older(token, self.newest_written);
        let by_install_alone = verdict == Verdict::Stale && !overwritten;
        self.newest_written = self.newest_written.max(Some(token));
        Ok(Written { verdict, overwritten, by_install_alone })
    }

    /// Restarts the resource. It restores the highest token unless `forgets` is set.
    pub(crate) fn restart(&mut self, forgets: bool) {
        self.fence = match self.fence.highest() {
            Some(highest) if !forgets => Fence::restored(highest),
            Some(_) | None => Fence::new(),
        };
        self.last = None;
    }
}

/// Returns whether `token` is below `newest`, if there is one.
fn is_older(token: Token, newest: Option<Token>) -> bool {
    newest.is_some_and(|newest| token < newest)
}
