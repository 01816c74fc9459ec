//! What the user asks for: which locks, in which mode, and for how long.

use std::{ffi::OsString, time::Duration};

use tenure::Access;

use crate::{args, exit::Failure, quoted::quoted, secrets, variables};

/// The most bytes that Linux passes in one environment variable, with its name.
const MAX_VARIABLE: usize = 128 * 1024;

pub(crate) struct Request {
    pub(super) lease: args::Lease,
    /// The main lock, and then those of `--also`.
    pub(super) locks: Vec<(OsString, Access)>,
    /// `None` waits as long as necessary.
    pub(super) wait: Option<Duration>,
    pub(super) at_most: Option<Duration>,
    /// Whether the lease is to be detached. Its TTL then covers the whole work.
    pub(super) for_ticket: bool,
}

impl Request {
    pub(crate) fn exclusive(lease: args::Lease, name: OsString) -> Self {
        Self {
            lease,
            locks: vec![(name, Access::Exclusive)],
            wait: None,
            at_most: None,
            for_ticket: false,
        }
    }

    /// `--shared` applies to every lock, and `--limit` only to the main one.
    pub(super) fn new(
        lease: args::Lease,
        name: OsString,
        mode: args::Mode,
        wait: Option<Duration>,
        at_most: Option<Duration>,
    ) -> Self {
        let access = if mode.shared { Access::Shared } else { Access::Exclusive };
        let permit =
            |limit: u8| Access::Permit { limit: limit.into(), slots_only: mode.slots_only };
        let main = (name, mode.limit.map_or(access, permit));
        let others = mode.also.into_iter().map(|name| (name, access));
        Self {
            lease,
            locks: [main].into_iter().chain(others).collect(),
            wait,
            at_most,
            for_ticket: false,
        }
    }

    /// Returns the main lock's name.
    pub(super) fn name(&self) -> &OsString {
        &self.locks[0].0
    }

    /// Refuses names and labels that contain secrets, or that cannot be used.
    pub(super) fn check(&self) -> Result<(), Failure> {
        for (index, (name, _)) in self.locks.iter().enumerate() {
            secrets::check_name(name)?;
            let variable = variables::numbered(variables::NAME, index);
            if name.len() + variable.len() + "=\0".len() > MAX_VARIABLE {
                return Err(Failure::usage(format_args!(
                    "the name is too long to fit in {variable}"
                )));
            }
            if self.locks.iter().take(index).any(|(earlier, _)| earlier == name) {
                return Err(Failure::usage(format_args!(
                    "{} is named twice, so the run would wait for itself: remove one --also",
                    quoted(name)
                )));
            }
        }
        if let Some(label) = &self.lease.label {
            secrets::check_label(label)?;
        }
        Ok(())
    }
}
