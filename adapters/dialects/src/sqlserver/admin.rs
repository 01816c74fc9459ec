//! Lists locks, records their holders in the table `dbo.tenure_v1_holder`, and breaks leases.

use crate::sql::{AdminStatements, HolderTexts};

#[rustfmt::skip]
macro_rules! holders {
    ($kind:literal, $table:literal) => {
        HolderTexts {
            select: concat!(
                "DECLARE @from binary(32) = @p1, @to binary(32) = @p2;\n",
                "SELECT key_hash, token, info FROM dbo.tenure_v1_holder\n",
                "WHERE key_hash BETWEEN @from AND @to AND kind = '", $kind, "';",
            ),
            insert: concat!(
                "DECLARE @key binary(32) = @p1;\n",
                "UPDATE dbo.tenure_v1_holder SET info = @p3 WHERE key_hash = @key AND kind = '", $kind, "' AND token = @p2;\n",
                "IF @@ROWCOUNT = 0\n",
                "    INSERT INTO dbo.tenure_v1_holder (key_hash, kind, token, info) VALUES (@key, '", $kind, "', @p2, @p3);",
            ),
            delete: concat!(
                "DECLARE @key binary(32) = @p1;\n",
                "DELETE FROM dbo.tenure_v1_holder WHERE key_hash = @key AND kind = '", $kind, "' AND token BETWEEN @p2 AND @p3;",
            ),
            prune: concat!(
                "DECLARE @from binary(32) = @p1, @to binary(32) = @p2;\n",
                "DELETE holder FROM dbo.tenure_v1_holder AS holder WITH (ROWLOCK)\n",
                "WHERE holder.key_hash BETWEEN @from AND @to AND holder.kind = '", $kind, "'\n",
                "    AND NOT EXISTS (SELECT 1 FROM ", $table, " AS kept WHERE kept.key_hash = holder.key_hash);",
            ),
        }
    };
}

/// The statements for the [lease table](super::lease).
pub const LEASES: AdminStatements = AdminStatements {
    locks: Ok(include_str!("list.sql")),
    readers: None,
    break_lock: Ok(include_str!("break.sql")),
    reset_fence: include_str!("fence_reset.sql"),
    holders: holders!("lease", "dbo.tenure_v1_lease"),
};

/// The statements for [application locks](super::applock).
pub const APPLOCKS: AdminStatements = AdminStatements {
    locks: Err("application locks cannot be listed, because the server shows only the start of \
                their names: ask for one name with `tenure status`, or query sys.dm_tran_locks"),
    readers: None,
    break_lock: Err(
        "an application lock cannot be broken by its token, because it ends only with \
                     its session: stop the holder, or find the session in sys.dm_tran_locks, and \
                     end it and all its locks with KILL",
    ),
    reset_fence: include_str!("fence_reset.sql"),
    holders: holders!("applock", "dbo.tenure_v1_counter"),
};
