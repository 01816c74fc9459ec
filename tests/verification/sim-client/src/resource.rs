//! The fenced resources. Checks that a fence rejects exactly the holders that are *deposed*: those
//! after which it has accepted a later, conflicting holder (S37, and S38 for a semaphore's slots).

use std::collections::BTreeMap;

use tenure::{Fence, ReadToken, SharedFence, StaleToken, Token};

use crate::{
    ledger::{Kind, Part},
    report::{Report, Seen},
};

/// The fences of all resources by name, and the holders that they have accepted.
#[derive(Debug, Default)]
pub(crate) struct Resource {
    fences: BTreeMap<String, SharedFence>,
    /// Each accepted holder's index in the ledger, and the part that it used.
    accepted: Vec<(usize, Part)>,
}

/// What a holder does at a fence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Write,
    InstallRead,
    Read,
}

impl Resource {
    /// Checks an access at the fence `name`. The oracle compares holders by the order in which they
    /// held their lock, not by token: it must reject exactly those that a later one has deposed.
    pub(crate) fn access(
        &mut self,
        name: &str,
        (access, token): (Access, Token),
        (holder, part): (usize, Part),
        report: &mut Report,
    ) -> Result<(), StaleToken> {
        let result = self.check(name, access, token, part.kind);
        report.note(format_args!("{access:?} at {name} with {token}: {result:?}"));
        let later = self.accepted.iter().filter(|(other, _)| *other > holder);
        let later: Vec<_> = later.map(|(_, other)| other).filter(|o| o.name == part.name).collect();
        let deposed = later.iter().any(|other| other.conflicts_with(&part));
        let invariant = if part.kind == Kind::Slot { "S38" } else { "S37" };
        let why = format_args!("{access:?} by {part:?}, after {later:?}: {result:?}");
        report.require(result.is_err() == deposed, invariant, why);

        let by_readers = later.iter().all(|other| other.kind == Kind::Shared);
        match part.kind {
            Kind::Shared => {
                report.count_if(deposed, Seen::ReaderDeposed);
                report.count_if(!deposed && !later.is_empty(), Seen::ReadersOutOfOrder);
            }
            Kind::Exclusive | Kind::Old => {
                report.count_if(deposed && by_readers, Seen::WriterDeposedByReader);
            }
            Kind::Slot => report.count_if(deposed, Seen::PermitDeposed),
        }
        let known = |(other, theirs): &(usize, Part)| *other == holder && theirs.name == part.name;
        if result.is_ok() && !self.accepted.iter().any(known) {
            self.accepted.push((holder, part));
        }
        result
    }

    /// Passes an access to the real fence. An old client's write goes through a plain `Fence`.
    fn check(
        &mut self,
        name: &str,
        access: Access,
        token: Token,
        kind: Kind,
    ) -> Result<(), StaleToken> {
        let fence = self.fences.entry(name.to_owned()).or_default();
        match access {
            Access::Write if kind == Kind::Old => {
                let mut old = fence.highest().map_or_else(Fence::new, Fence::restored);
                old.admit(token)?;
                *fence = SharedFence::restored(old.highest(), fence.note());
                Ok(())
            }
            Access::Write => fence.admit(token),
            Access::InstallRead => fence.install_read(ReadToken::from_grant(token)),
            Access::Read => fence.admit_read(ReadToken::from_grant(token)),
        }
    }
}
