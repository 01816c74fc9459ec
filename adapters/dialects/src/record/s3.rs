//! Records as objects in S3, or in a compatible store such as R2 or MinIO.
//!
//! Each object is a [`Document`](super::Document), and its `ETag` is the version. A create sends
//! `If-None-Match: *`, and a replace `If-Match`. A record's age is
//! [`age_between`](super::age_between) `Last-Modified` and `Date`.

use core::fmt;

use super::Id;

/// The end of the key of a lock's object. No other record's key ends with it.
pub const LOCK_SUFFIX: &str = ".lock";

/// The key of a record's object, after the store's prefix: `nightly.lock` for a lock, and the id
/// alone, such as `nightly~fence`, for any other record.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::exhaustive_structs, reason = "it only displays an id")]
pub struct ObjectKey<'n>(pub Id<'n>);

impl fmt::Display for ObjectKey<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)?;
        f.write_str(if self.0.is_lock() { LOCK_SUFFIX } else { "" })
    }
}

/// Returns whether the response to a conditional `PUT`, with this status and error code, says that
/// the condition was false or that another write won. Nothing was written then.
#[must_use]
pub fn is_conflict(status: u16, code: &str) -> bool {
    matches!((status, code), (412 | 409, _) | (404, "NoSuchKey"))
}
