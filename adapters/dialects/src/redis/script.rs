/// A script that the server runs as one step.
///
/// Whatever a script refuses, it has changed nothing that a lock or a fence rests on: the write that
/// counts is its last one. So an error reply from it never leaves a half-made lock. Errors are passed on by `pcall`,
/// since Redis before 7 hides the code of one that is raised.
///
/// Those that browsers and microcontrollers carry are explained here, not in their texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Script {
    /// Its text, for `EVAL` and `SCRIPT LOAD`.
    pub source: &'static str,
    /// The SHA-1 of its text, in hexadecimal, for `EVALSHA`.
    pub sha1: &'static str,
}

impl Script {
    /// Take the lock `KEYS[1]` for the nonce `ARGV[1]` and `ARGV[2]` ms, with a token from the counter `KEYS[2]`.
    ///
    /// The counter is raised first, since no script is rolled back: a lock without a token must not be left. From 2^31
    /// on it is then read as text: `%d` may have 32 bits, and a Lua number is exact only up to 2^53.
    pub const ACQUIRE: Self = Self {
        source: concat!(include_str!("grant.lua"), include_str!("acquire.lua")),
        sha1: "a681aee658ccb3f30deca85fbc43967639eeb49d",
    };

    /// Keep the lock `KEYS[1]` of the nonce `ARGV[1]` for another `ARGV[2]` ms. Never creates it.
    pub const RENEW: Self = Self {
        source: include_str!("renew.lua"),
        sha1: "a1deec2110b2acf19a29e9b7e31f1f324baad5cd",
    };

    /// Keep many.
    pub const RENEW_MANY: Self = Self {
        source: include_str!("renew_many.lua"),
        sha1: "f3cb05cbd5db346c074095f5a52557d6fc152e57",
    };

    /// Free the lock `KEYS[1]` if it is the nonce `ARGV[1]`'s, and wake who waits on the [`CHANNEL`](super::CHANNEL).
    /// That is only a hint: who may not publish has released all the same.
    pub const RELEASE: Self = Self {
        source: include_str!("release.lua"),
        sha1: "b8a63a0853543b0d0b8714bc30674621f6913381",
    };

    /// Wait for it in its queue, take it, keep it and hand it on.
    pub const QUEUE: Self = Self {
        source: concat!(include_str!("grant.lua"), include_str!("queue.lua")),
        sha1: "da62bfb6f440ca458bf86bfc476621b438d80e03",
    };

    /// Look at it.
    pub const INSPECT: Self = Self {
        source: include_str!("inspect.lua"),
        sha1: "3a5fdcfa6627209f9e1d6511274e5bc1f2e1f5dd",
    };

    /// Raise a fence.
    pub const INSTALL: Self = Self {
        source: include_str!("install.lua"),
        sha1: "74bffffddf7a7a2fbbc8282109baafc91afbce80",
    };

    /// Write under a fence.
    pub const WRITE: Self = Self {
        source: include_str!("write.lua"),
        sha1: "888a0655253aa7ace22a27abce8221cf2e7d4f8a",
    };

    /// Show a leader's value.
    pub const PROCLAIM: Self = Self {
        source: include_str!("proclaim.lua"),
        sha1: "fb9a894d20990b0284db5ddeb537cc8c772e767a",
    };

    /// Look who leads, and at the value.
    pub const LOOK: Self =
        Self { source: include_str!("look.lua"), sha1: "de11889e1567fe104f85d6e6216e29cd22678824" };

    /// Take a lock on one node of a quorum.
    pub const LOCK: Self = Self {
        source: include_str!("quorum/lock.lua"),
        sha1: "7d6112157db6d2ca3d95479de113feb72868f171",
    };

    /// Raise a token counter there.
    pub const RAISE: Self = Self {
        source: include_str!("quorum/raise.lua"),
        sha1: "2a1aa20ca9e29c553a8527b09918f49e1de66b70",
    };

    /// Ask which node of a quorum a server is.
    pub const CENSUS: Self = Self {
        source: include_str!("quorum/census.lua"),
        sha1: "de1901b03dcd359d88de82a6c5228c741177a9d9",
    };

    /// Mark it as one of a quorum that is being formed.
    pub const FORM: Self = Self {
        source: include_str!("quorum/form.lua"),
        sha1: "dd4ff2c42dcafbdfc67dfc95d5f9bf60c703b91a",
    };

    /// Let it vote.
    pub const SEAT: Self = Self {
        source: include_str!("quorum/seat.lua"),
        sha1: "31495ae1269b6254801c78c95f0c33ce48591d24",
    };

    /// Let it vote no more.
    pub const UNSEAT: Self = Self {
        source: include_str!("quorum/unseat.lua"),
        sha1: "0b8e5fd9698483f3eef5efe620becef0d623a1de",
    };

    /// All of them.
    pub const ALL: [Self; 16] = [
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
    ];
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::Script;

    #[test]
    fn every_hash_is_that_of_its_text() {
        for Script { source, sha1 } in Script::ALL {
            assert_eq!(sha1, sha1_smol::Sha1::from(source).digest().to_string(), "of {source}");
        }
    }
}
