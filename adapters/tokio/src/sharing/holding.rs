use std::fmt;

use tenure_core::{ReadToken, Token};
use tenure_store::{ErrorKind, FenceError, LockName};

use crate::{guard::Guard, status::TokenWentBack};

/// What a [`MultiGuard`](crate::MultiGuard) holds for one name.
///
/// | Member | [`token`](Self::token) | [`read_token`](Self::read_token) | [`slot`](Self::slot) |
/// |---|---|---|---|
/// | A lock or a writer | The name's | | |
/// | A reader | | The name's | |
/// | A permit | The slot's | The name's, unless it is `slots_only` | Its number |
pub struct Holding {
    name: LockName,
    slot: Option<u32>,
    pub(super) exclusive: Option<Guard>,
    /// The lease of the shared hold. It is `None` if a permit's slot and shared hold are one lease,
    /// which is then in `exclusive`.
    pub(super) shared: Option<Guard>,
    read_token: Option<ReadToken>,
    /// A value whose drop cleans up what a permit may have left in the store. It is dropped when
    /// the work gives up the guard.
    remains: Option<Box<dyn Send + Sync>>,
}

/// One lease of a holding.
pub(super) enum Part {
    Exclusive(Guard),
    Shared(Guard),
    Slot(u32, Guard),
    /// A slot together with the shared hold.
    Permit {
        number: u32,
        guard: Guard,
        read_token: ReadToken,
        remains: Box<dyn Send + Sync>,
    },
}

impl Part {
    pub(super) const fn guard(&self) -> &Guard {
        let (Self::Exclusive(guard)
        | Self::Shared(guard)
        | Self::Slot(_, guard)
        | Self::Permit { guard, .. }) = self;
        guard
    }

    pub(super) const fn slot(&self) -> Option<u32> {
        match self {
            Self::Slot(number, _) | Self::Permit { number, .. } => Some(*number),
            Self::Exclusive(_) | Self::Shared(_) => None,
        }
    }
}

impl Holding {
    /// Returns the member's name.
    #[must_use]
    pub const fn name(&self) -> &LockName {
        &self.name
    }

    /// Returns the fencing token for writes. A reader has none.
    #[must_use]
    pub fn token(&self) -> Option<Token> {
        self.exclusive.as_ref().map(Guard::token)
    }

    /// Returns the token of the shared hold on the name, if there is one.
    #[must_use]
    pub fn read_token(&self) -> Option<ReadToken> {
        self.read_token
    }

    /// Returns a permit's slot, counted from 0.
    #[must_use]
    pub const fn slot(&self) -> Option<u32> {
        self.slot
    }

    /// Returns the lease that [`token`](Self::token) belongs to, for the fence calls that take a
    /// [`Holder`](crate::store::Holder). A permit's is named `NAME~slot~K`.
    #[must_use = "the guard is only borrowed"]
    pub const fn exclusive(&self) -> Option<&Guard> {
        self.exclusive.as_ref()
    }

    /// Returns evidence that the store has lost data, like [`Guard::token_went_back`].
    #[must_use]
    pub fn token_went_back(&self) -> Option<TokenWentBack> {
        self.guards().find_map(Guard::token_went_back)
    }

    /// Installs the tokens at their fences in the store, so that earlier holders that conflict with
    /// this one are rejected. Call it once, before reading the protected data.
    ///
    /// A permit uses the fence of its slot. If the store has fences for readers, it uses that of
    /// the name as well.
    ///
    /// # Errors
    ///
    /// [`FenceError::Stale`] if a fence has seen a later holder that conflicts with this one.
    /// [`FenceError::Store`] if a request fails, or the store has no such fences.
    pub async fn install_fence(&self) -> Result<(), FenceError> {
        if let Some(guard) = &self.exclusive {
            guard.install_fence().await?;
        }

        let Some((guard, token)) = self.shared_hold() else { return Ok(()) };
        let installed = guard.fences()?.install_read(self.name.as_bytes(), token).await;
        self.allow_missing_read_fence(installed)
    }

    /// Checks that the fences have seen no later holder that conflicts with this one.
    ///
    /// A reader calls it after reading: if it passes, no later writer had begun.
    ///
    /// # Errors
    ///
    /// The same as [`install_fence`](Self::install_fence).
    pub async fn check_fence(&self) -> Result<(), FenceError> {
        if let Some(guard) = &self.exclusive {
            guard.check_fence().await?;
        }

        let Some((guard, token)) = self.shared_hold() else { return Ok(()) };
        let admitted = guard.fences()?.admit_read(self.name.as_bytes(), token).await;
        self.allow_missing_read_fence(admitted)
    }

    /// Returns a guard in the member's store, and the token of the shared hold, if there is one.
    fn shared_hold(&self) -> Option<(&Guard, ReadToken)> {
        self.guards().next().zip(self.read_token)
    }

    /// Lets a permit do without the fence for readers where the store has none.
    fn allow_missing_read_fence(&self, result: Result<(), FenceError>) -> Result<(), FenceError> {
        match result {
            Err(error) if self.slot.is_some() && error.kind() == ErrorKind::Unsupported => Ok(()),
            result => result,
        }
    }

    pub(super) const fn empty(name: LockName) -> Self {
        Self { name, slot: None, exclusive: None, shared: None, read_token: None, remains: None }
    }

    pub(super) fn add(&mut self, part: Part) -> &Guard {
        self.slot = part.slot().or(self.slot);
        match part {
            Part::Exclusive(guard) | Part::Slot(_, guard) => self.exclusive.insert(guard),
            Part::Shared(guard) => {
                self.read_token = Some(ReadToken::from_grant(guard.token()));
                self.shared.insert(guard)
            }
            Part::Permit { guard, read_token, remains, .. } => {
                self.read_token = Some(read_token);
                self.remains = Some(remains);
                self.exclusive.insert(guard)
            }
        }
    }

    pub(super) fn guards(&self) -> impl Iterator<Item = &Guard> {
        self.exclusive.iter().chain(&self.shared)
    }
}

impl fmt::Debug for Holding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Holding")
            .field("name", &self.name)
            .field("token", &self.token())
            .field("read_token", &self.read_token())
            .field("slot", &self.slot)
            .finish()
    }
}
