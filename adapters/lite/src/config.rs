use core::cmp;

use tenure_core::{Assurance, LeaseConfig, LeaseConfigBuilder, Waiting};

use crate::{error::Error, host::Host};

/// Builds the settings of a polled lease, with the caller's margin or the host's, whichever is
/// larger.
pub(crate) fn build<H: Host>(settings: LeaseConfigBuilder) -> Result<LeaseConfig, Error> {
    let settings = settings.waiting(Waiting::Poll).assurance(Assurance::Term);
    let with_callers_margin = settings.build().map_err(Error::invalid)?;
    let with_hosts_margin = settings.margin(H::CLOCK_MARGIN).build().map_err(Error::invalid)?;

    // The larger margin leaves less of the TTL usable.
    Ok(cmp::min_by_key(with_callers_margin, with_hosts_margin, |config| {
        config.usable(config.ttl())
    }))
}
