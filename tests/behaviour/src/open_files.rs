//! The process's limit of open files, which is only 256 by default on macOS.

/// Raises the soft limit to `wanted` if the hard limit allows it. Returns how many of the `wanted`
/// files can then be open.
#[cfg(unix)]
pub(crate) fn reserve(wanted: usize) -> usize {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let limit = getrlimit(Resource::Nofile);
    let up_to_wanted = |limit: Option<u64>| {
        let limit = limit.and_then(|limit| usize::try_from(limit).ok());
        limit.unwrap_or(usize::MAX).min(wanted)
    };
    let current = up_to_wanted(limit.current);
    let allowed = up_to_wanted(limit.maximum);
    if current == allowed {
        return current;
    }

    match setrlimit(Resource::Nofile, Rlimit { current: Some(allowed as u64), ..limit }) {
        Ok(()) => allowed,
        Err(_) => current,
    }
}

#[cfg(not(unix))]
pub(crate) const fn reserve(wanted: usize) -> usize {
    wanted
}
