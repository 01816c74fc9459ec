//! Lists locks, records their holders in the table `tenure_v1_holder`, and breaks leases.

use crate::sql::{AdminStatements, HolderTexts};

/// Builds the statements on `tenure_v1_holder` for the locks of one `$kind`, which are stored in
/// `$table`.
#[rustfmt::skip]
macro_rules! holders {
    ($kind:literal, $table:literal) => {
        HolderTexts {
            select: concat!(
                "SELECT key_hash, token, info FROM tenure_v1_holder\n",
                "WHERE key_hash BETWEEN ? AND ? AND kind = '", $kind, "'",
            ),
            insert: concat!(
                "REPLACE INTO tenure_v1_holder (key_hash, kind, token, info) VALUES (?, '", $kind, "', ?, ?)",
            ),
            delete: concat!(
                "DELETE FROM tenure_v1_holder WHERE key_hash = ? AND kind = '", $kind, "' AND token BETWEEN ? AND ?",
            ),
            prune: concat!(
                "DELETE FROM tenure_v1_holder WHERE key_hash BETWEEN ? AND ? AND kind = '", $kind, "'\n",
                "AND NOT EXISTS (SELECT 1 FROM ", $table, " AS kept WHERE kept.key_hash = tenure_v1_holder.key_hash)",
            ),
        }
    };
}

/// The statements for the [lease table](super::lease).
pub const LEASES: AdminStatements = AdminStatements {
    locks: Ok(include_str!("list.sql")),
    readers: Some(include_str!("list_readers.sql")),
    break_lock: Ok(include_str!("break.sql")),
    reset_fence: include_str!("fence_reset.sql"),
    holders: holders!("lease", "tenure_v1_lease"),
};

/// The statements for [`GET_LOCK`](super::get_lock) locks. They list only the names that have a token
/// counter in this database.
pub const GET_LOCK: AdminStatements = AdminStatements {
    locks: Ok(include_str!("get_lock_list.sql")),
    readers: None,
    break_lock: Err(
        "a GET_LOCK lock cannot be broken by its token, because it ends only with its \
                     connection: stop the holder, or end the connection and all its locks with KILL \
                     CONNECTION_ID",
    ),
    reset_fence: include_str!("fence_reset.sql"),
    holders: holders!("get_lock", "tenure_v1_counter"),
};
