use core::cmp;

use tenure_core::{Assurance, LeaseConfig, LeaseConfigBuilder, Waiting};

use crate::{error::Error, host::Host};

/// Builds the settings of a polled lease, with the caller's margin or the host's, whichever is
/// larger.
pub(crate) fn build<H: Host>(settings: LeaseConfigBuilder) -> Result<LeaseConfig, Error> {
    let settings = settings.waiting(Waiting::Poll).assurance(Assurance::Term);
    let callers = settings.build().map_err(Error::invalid)?;
    let hosts = settings.margin(H::CLOCK_MARGIN).build().map_err(Error::invalid)?;
    Ok(cmp::min_by_key(callers, hosts, |config| config.usable(config.ttl())))
}
