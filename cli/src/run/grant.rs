//! A common interface to the locks that `tenure run` and `tenure elect` hold.

use std::{os::fd::OwnedFd, time::Duration};

use tenure::{
    Basis, Guard, Holding, Lock, LossReason, MultiGuard, ReadToken, StatusReceiver, StoreError,
    Token, TokenWentBack,
};

/// The guard of all locks of a run, or of an election.
pub(crate) trait Grant {
    /// Returns the earliest deadline, or `None` once any lease is lost.
    fn basis(&self) -> Option<Basis>;

    /// Returns the time until the earliest deadline.
    fn remaining(&self) -> Option<Duration>;

    /// Returns why a lease was lost, if one was.
    fn loss(&self) -> Option<LossReason>;

    /// Returns a receiver for changes of the leases' status.
    fn status(&self) -> StatusReceiver;

    /// Returns the tokens of each lock, in the order of the command line.
    fn tokens(&self) -> Vec<Tokens>;

    /// Duplicates the descriptors that hold the locks of a file store. `main` is the first lock.
    fn descriptors(&self, main: &Lock) -> Result<Vec<OwnedFd>, StoreError>;
}

/// The tokens of one lock: an exclusive holder's, a reader's, or both for a permit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tokens {
    pub(super) token: Option<Token>,
    pub(super) read_token: Option<ReadToken>,
    pub(super) slot: Option<u32>,
    /// Set if the token is not above an earlier one, which shows that the store has lost data.
    pub(super) went_back: Option<TokenWentBack>,
}

impl Tokens {
    /// Returns the token that `tenure status` shows for this holder.
    pub(super) fn shown(&self) -> Option<Token> {
        self.token.or_else(|| self.read_token.map(ReadToken::to_grant))
    }
}

impl Grant for MultiGuard {
    fn basis(&self) -> Option<Basis> {
        self.held()
    }

    fn remaining(&self) -> Option<Duration> {
        self.remaining()
    }

    fn loss(&self) -> Option<LossReason> {
        self.check().err().map(|lost| lost.reason)
    }

    fn status(&self) -> StatusReceiver {
        self.status()
    }

    fn tokens(&self) -> Vec<Tokens> {
        let tokens = |holding: &Holding| Tokens {
            token: holding.token(),
            read_token: holding.read_token(),
            slot: holding.slot(),
            went_back: holding.token_went_back(),
        };
        self.holdings().iter().map(tokens).collect()
    }

    fn descriptors(&self, _: &Lock) -> Result<Vec<OwnedFd>, StoreError> {
        self.lock_descriptors()
    }
}

impl Grant for Guard {
    fn basis(&self) -> Option<Basis> {
        self.held().map(|held| held.basis)
    }

    fn remaining(&self) -> Option<Duration> {
        self.remaining()
    }

    fn loss(&self) -> Option<LossReason> {
        self.check().err().map(|lost| lost.reason)
    }

    fn status(&self) -> StatusReceiver {
        self.status()
    }

    fn tokens(&self) -> Vec<Tokens> {
        vec![Tokens {
            token: Some(self.token()),
            read_token: None,
            slot: None,
            went_back: self.token_went_back(),
        }]
    }

    fn descriptors(&self, main: &Lock) -> Result<Vec<OwnedFd>, StoreError> {
        main.store().lock_descriptor(main.name()).map(Vec::from_iter)
    }
}
