use crate::compact::compact;

/// Builds a script from its source and SHA-1. On WebAssembly and in firmware the source is
/// compacted, which changes the hash.
macro_rules! script {
    ($source:expr, $sha1:literal) => {{
        const SOURCE: &str = compact!($source);
        #[cfg(any(target_family = "wasm", target_os = "none"))]
        const SHA1: &str = crate::compact::as_text(&crate::compact::sha1(SOURCE));
        #[cfg(not(any(target_family = "wasm", target_os = "none")))]
        const SHA1: &str = $sha1;
        Script { source: SOURCE, sha1: SHA1 }
    }};
}

/// Whether [`Script::WAITER`] gives the cause of a refusal. Firmware saves the flash.
pub(super) const HAS_CAUSES: bool = cfg!(not(target_os = "none"));

/// A Lua script that the server runs atomically.
///
/// Each script makes its decisive write last, so an error reply never leaves a partly created lock.
/// Scripts return errors through `pcall`, because Redis before 7 hides the code of a raised error.
///
/// The scripts used in browsers and on microcontrollers are documented here instead of in Lua
/// comments, to keep them small. Those that consist of several files can be read whole in this
/// crate's folder `tests/assembled_scripts`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Script {
    /// The source text, for `EVAL` and `SCRIPT LOAD`.
    pub source: &'static str,
    /// The hexadecimal SHA-1 of the source, for `EVALSHA`.
    pub sha1: &'static str,
}

impl Script {
    /// Acquires the lock `KEYS[1]` for the nonce `ARGV[1]` and `ARGV[2]` ms, with a token from the
    /// counter `KEYS[2]`. Unless `ARGV[3]` is given, the counter is raised to the server's time in
    /// microseconds.
    ///
    /// The counter is incremented first, because scripts are not rolled back and a lock must never
    /// lack a token. From 2^31 the counter is read back as text: `%d` may have only 32 bits, and
    /// Lua numbers are exact only up to 2^53. The time is joined as text for the same reason, and
    /// rounding cannot make it compare as greater than a counter that it does not exceed.
    pub const ACQUIRE: Self = script!(
        concat!(
            include_str!("grant.lua"),
            include_str!("read_lock.lua"),
            include_str!("acquire.lua")
        ),
        "0b52b85600e29528f48952ba390f2e07b3814d09"
    );

    /// Renews the lock `KEYS[1]`, held by the nonce `ARGV[1]`, for `ARGV[2]` ms. Never creates it,
    /// and never shortens it, because a renewal may arrive after a ticket's extension.
    pub const RENEW: Self =
        script!(include_str!("renew.lua"), "0864b46a06acfe952f35bef9d7b5778b679e2946");

    /// Renews a batch of locks.
    pub const RENEW_MANY: Self =
        script!(include_str!("renew_many.lua"), "8d2269fc9e80330843740c78243dada6f2d1cabd");

    /// Releases the lock `KEYS[1]` if the nonce `ARGV[1]` holds it, and wakes the waiters on its
    /// [channel](super::Namespace::channel_of). The release succeeds even if the user may not publish.
    pub const RELEASE: Self = script!(
        concat!(include_str!("wake.lua"), include_str!("release.lua")),
        "bcc86a3aec32b69413ea03d0eb454d1b2a90aada"
    );

    /// Like [`ACQUIRE`](Self::ACQUIRE), for a waiter with the seniority `ARGV[3]`, and with clock
    /// tokens unless `ARGV[4]` is given. With only a waiter's ID, it cancels that waiter's
    /// [reservation](super::reservation) and wakes the others.
    #[doc(hidden)]
    pub const WAITER: Self = if HAS_CAUSES { Self::WAITER_WITH_CAUSES } else { Self::PLAIN_WAITER };

    const PLAIN_WAITER: Self = script!(
        concat!(
            include_str!("grant.lua"),
            include_str!("read_lock.lua"),
            "local function acquire(KEYS, ARGV, value)\n",
            include_str!("acquire.lua"),
            "end\n",
            include_str!("reservation.lua"),
            include_str!("wake.lua"),
            include_str!("waiter.lua")
        ),
        "6f63117f14172e7c1b224ea25b9747c9c0292ac3"
    );

    const WAITER_WITH_CAUSES: Self = script!(
        concat!(
            include_str!("grant.lua"),
            include_str!("read_lock.lua"),
            include_str!("free_lock.lua"),
            "local function acquire(KEYS, ARGV, value)\n",
            include_str!("acquire.lua"),
            "end\n",
            include_str!("reservation.lua"),
            include_str!("refusal.lua"),
            include_str!("wake.lua"),
            include_str!("waiter.lua")
        ),
        "3d154d318a90028ea4032ecc3fde658bf6b30fd3"
    );

    /// Acquires and releases a batch of locks, each as its own script would.
    #[doc(hidden)]
    pub const BATCH: Self = script!(
        concat!(
            include_str!("grant.lua"),
            "local function acquire(KEYS, ARGV, value)\n",
            include_str!("acquire.lua"),
            "end\n",
            include_str!("reservation.lua"),
            include_str!("refusal.lua"),
            include_str!("wake.lua"),
            include_str!("spare_tokens.lua"),
            include_str!("batch.lua")
        ),
        "ef2d726fb25a9a85fa0cd8baba1c5ef3576b4c78"
    );

    /// Enqueues for, claims, renews or releases a fair lock.
    pub const QUEUE: Self = script!(
        concat!(include_str!("grant.lua"), include_str!("wake.lua"), include_str!("queue.lua")),
        "70159b10ffb6c25da7ea6e6347e15a2b2f117e92"
    );

    /// Reads the state of a lock.
    pub const INSPECT: Self =
        script!(include_str!("inspect.lua"), "3a5fdcfa6627209f9e1d6511274e5bc1f2e1f5dd");

    /// Raises a fence to a token.
    pub const INSTALL: Self =
        script!(include_str!("install.lua"), "74bffffddf7a7a2fbbc8282109baafc91afbce80");

    /// Sets a key if the fence admits the token.
    pub const WRITE: Self =
        script!(include_str!("write.lua"), "888a0655253aa7ace22a27abce8221cf2e7d4f8a");

    /// Publishes a leader's value.
    pub const PROCLAIM: Self =
        script!(include_str!("proclaim.lua"), "fb9a894d20990b0284db5ddeb537cc8c772e767a");

    /// Reads the leader and its value.
    pub const LOOK: Self =
        script!(include_str!("look.lua"), "de11889e1567fe104f85d6e6216e29cd22678824");

    /// Acquires a lock on one node of a quorum.
    pub const LOCK: Self =
        script!(include_str!("quorum/lock.lua"), "7d6112157db6d2ca3d95479de113feb72868f171");

    /// Raises a token counter on one node of a quorum.
    pub const RAISE: Self =
        script!(include_str!("quorum/raise.lua"), "2a1aa20ca9e29c553a8527b09918f49e1de66b70");

    /// Reads a server's quorum membership.
    pub const CENSUS: Self =
        script!(include_str!("quorum/census.lua"), "de1901b03dcd359d88de82a6c5228c741177a9d9");

    /// Marks a server as a node of a quorum that is being formed.
    pub const FORM: Self =
        script!(include_str!("quorum/form.lua"), "dd4ff2c42dcafbdfc67dfc95d5f9bf60c703b91a");

    /// Gives a marked server its vote.
    pub const SEAT: Self =
        script!(include_str!("quorum/seat.lua"), "31495ae1269b6254801c78c95f0c33ce48591d24");

    /// Removes a server's vote.
    pub const UNSEAT: Self =
        script!(include_str!("quorum/unseat.lua"), "0b8e5fd9698483f3eef5efe620becef0d623a1de");

    /// Acquires, renews or releases a shared lock.
    pub const SHARED: Self = script!(
        concat!(
            include_str!("grant.lua"),
            include_str!("wake.lua"),
            include_str!("readers.lua"),
            include_str!("shared.lua")
        ),
        "5965c35cddf80b09ee63afb69adb45e8b348d6a9"
    );

    /// Acquires, renews or releases a semaphore's slot together with a shared lock.
    pub const PERMIT: Self = script!(
        concat!(
            include_str!("grant.lua"),
            include_str!("wake.lua"),
            include_str!("readers.lua"),
            "local function share(ARGV, grant)\n",
            include_str!("shared.lua"),
            "end\n",
            include_str!("permit.lua")
        ),
        "eab966d370ea137114013cdf4d4ef9a9206e520b"
    );

    /// Checks a reader's token against a fence, and may install it or read a key.
    pub const READ: Self =
        script!(include_str!("read.lua"), "3e4b74458a0e3a94fd6e94c952f9c31e25f1d916");

    /// Reads, describes or frees the grants of a lock.
    pub const ADMIN: Self = script!(
        concat!(include_str!("wake.lua"), include_str!("readers.lua"), include_str!("admin.lua")),
        "b629ab7f43c1deeecc0172af522237f1c1014976"
    );

    /// Overwrites a fence that has the expected token.
    pub const RESET: Self =
        script!(include_str!("reset.lua"), "5043036a7b958d3570f3b53b60f89fff26159024");

    /// Makes the lock `KEYS[1]` last for at least `ARGV[3]` ms, if it has the nonce `ARGV[1]` and
    /// the token `ARGV[2]`. The holder's record, whose key is `ARGV[4]` and the nonce, is extended
    /// too, or deleted if `ARGV[3]` is 0.
    pub const TICKET: Self =
        script!(include_str!("ticket.lua"), "0cc817ae71b0d2464e4178ecb74458c8cbd59e1a");

    /// Checks, records, reads or takes over the grant of a page. Only the lock endpoint runs it.
    pub(super) const PAGE: Self = script!(
        concat!(include_str!("grant.lua"), include_str!("page.lua")),
        "051c2a5ebab0251a4dca273b134bd57757b2a1f1"
    );

    /// Reads or replaces the last attempt of a scheduled job.
    pub(super) const ATTEMPT: Self =
        script!(include_str!("attempt.lua"), "58cfb42338c6991b97a692044bac94513502a7b4");

    /// Compares the server's `run_id` with the key `KEYS[1]`, and with the first 16 digits of the one that
    /// the client knew, `ARGV[1]`. See [`restart`](super::restart).
    ///
    /// The server subtracts whole seconds for its uptime, so it may have started up to a second later
    /// than that suggests. A refused write is ignored, because the next client then comes to the same
    /// result.
    pub const RESTART: Self =
        script!(include_str!("restart.lua"), "ffbb9b46ae8a7971e92e9396570ebaddd2622595");

    /// Every public script.
    pub const ALL: [Self; 25] = [
        Self::ACQUIRE,
        Self::RENEW,
        Self::RENEW_MANY,
        Self::RELEASE,
        Self::QUEUE,
        Self::INSPECT,
        Self::INSTALL,
        Self::WRITE,
        Self::PROCLAIM,
        Self::LOOK,
        Self::LOCK,
        Self::RAISE,
        Self::CENSUS,
        Self::FORM,
        Self::SEAT,
        Self::UNSEAT,
        Self::SHARED,
        Self::READ,
        Self::ADMIN,
        Self::RESET,
        Self::TICKET,
        Self::PERMIT,
        Self::BATCH,
        Self::WAITER,
        Self::RESTART,
    ];
}

#[cfg(test)]
mod tests {
    extern crate std;

    use alloc::{format, string::ToString as _};
    use std::{env, fs};

    use super::Script;

    /// The scripts that consist of several files, by the names of their snapshots.
    const ASSEMBLED: [(&str, Script); 10] = [
        ("acquire", Script::ACQUIRE),
        ("admin", Script::ADMIN),
        ("batch", Script::BATCH),
        ("page", Script::PAGE),
        ("permit", Script::PERMIT),
        ("queue", Script::QUEUE),
        ("release", Script::RELEASE),
        ("shared", Script::SHARED),
        ("waiter", Script::WAITER),
        ("waiter_in_firmware", Script::PLAIN_WAITER),
    ];

    #[test]
    fn the_snapshots_show_the_assembled_scripts() {
        for (name, script) in ASSEMBLED {
            let path = format!("{}/tests/assembled_scripts/{name}.lua", env!("CARGO_MANIFEST_DIR"));
            if env::var_os("TENURE_UPDATE_SNAPSHOTS").is_some() {
                fs::write(&path, script.source).unwrap();
            }
            assert!(
                fs::read_to_string(&path).is_ok_and(|snapshot| snapshot == script.source),
                "{path} is out of date: run this test with TENURE_UPDATE_SNAPSHOTS=1"
            );
        }
    }

    #[test]
    fn every_hash_matches_its_source() {
        for Script { source, sha1 } in
            Script::ALL.into_iter().chain([Script::ATTEMPT, Script::PAGE, Script::PLAIN_WAITER])
        {
            assert_eq!(sha1, sha1_smol::Sha1::from(source).digest().to_string(), "of {source}");
        }
    }
}
