//! The cases, grouped by topic.

mod admin;
mod blocking;
mod cancelling;
mod closing;
mod connecting;
mod elections;
mod faults;
mod fence;
mod granting;
mod holding;
mod names;
mod overload;
mod periods;
mod pruning;
mod releasing;
mod restarts;
mod sharing_multi;
mod sharing_permits;
mod sharing_readers;
mod tickets;
mod tokens;
mod waiting;

use crate::case::Case;

/// The name and the cases of each module.
pub(crate) const MODULES: &[(&str, &[Case])] = &[
    ("connecting", connecting::CASES),
    ("granting", granting::CASES),
    ("waiting", waiting::CASES),
    ("cancelling", cancelling::CASES),
    ("holding", holding::CASES),
    ("releasing", releasing::CASES),
    ("overload", overload::CASES),
    ("closing", closing::CASES),
    ("names", names::CASES),
    ("tokens", tokens::CASES),
    ("fence", fence::CASES),
    ("sharing_readers", sharing_readers::CASES),
    ("sharing_permits", sharing_permits::CASES),
    ("sharing_multi", sharing_multi::CASES),
    ("tickets", tickets::CASES),
    ("admin", admin::CASES),
    ("elections", elections::CASES),
    ("periods", periods::CASES),
    ("pruning", pruning::CASES),
    ("blocking", blocking::CASES),
    ("faults", faults::CASES),
    ("restarts", restarts::CASES),
];
