//! The drivers in C, and the text substitutions that plant mistakes in them.

use std::{fs, path::PathBuf};

use anyhow::{Result, ensure};

use crate::shell::{command, root, run, target};

/// The example driver, which uses the library's complete Redis lock.
const EXAMPLE: &str = "examples/embedding/driver.c";
/// A driver that uses the lower-level lease API, and manages its own connection.
const ON_LEASES: &str = "tests/system/drivers/lease_driver.c";

/// Text of the source, and its replacement.
type Edit = (&'static str, &'static str);

/// A C driver with some edits, which usually plant a mistake.
pub(super) struct Variant {
    pub(super) name: &'static str,
    source: &'static str,
    edits: &'static [Edit],
    /// The mistake that the check must name, or `None` if it must pass.
    pub(super) mistake: Option<&'static str>,
}

// The mistakes, as `tenure-driver-check` names them.
const CACHED_CLOCK: Option<&str> = Some("a cached clock");
const WRONG_UNITS: Option<&str> = Some("milliseconds for microseconds");
const FIXED_ENTROPY: Option<&str> = Some("fixed entropy");
const WEAK_ENTROPY: Option<&str> = Some("weak entropy");
const LOSSY_TOKEN: Option<&str> = Some("a truncated or rounded token");
const KEPT_CONNECTION: Option<&str> = Some("a kept connection after a timeout");
const IGNORED_STOP: Option<&str> = Some("an ignored stop");
const HANG: Option<&str> = Some("the program hangs or does not recover");

// Source text and edits that several variants share.
const GET_ENTROPY: &str = "if (getentropy(entropy, sizeof entropy) != 0)";
const MILLISECONDS: Edit =
    ("1000000 + (uint64_t)time.tv_nsec / 1000", "1000 + time.tv_nsec / 1000000");
const NO_CHECK: Edit = (" && !tenure_redis_lock_should_stop(&lock, now())", "");
const NO_STOP: Edit = ("action == TENURE_ACTION_STOPPING || action == TENURE_ACTION_LOST", "0");
const NO_CLOSE: Edit = ("if (timed_out) return disconnect(),", "if (timed_out) return");
const ONE_NAME_AT_A_TIME: Edit =
    ("run(argv + 4, argc - 4)", "for (int i = 4; i < argc; i++) run(argv + i, 1)");

/// The variants that CI runs.
#[rustfmt::skip]
pub(super) const IN_CI: &[Variant] = &[
    variant("the C example", EXAMPLE, None, &[]),
    variant("no close after a timeout", ON_LEASES, KEPT_CONNECTION, &[NO_CLOSE]),
    variant("one clock reading for all steps", EXAMPLE, CACHED_CLOCK, &[
        ("if (left > 0) until = 0;", "if (left > 0) until = 0; uint64_t cached = now();"),
        ("should_stop(&lock, now())", "should_stop(&lock, cached)"),
    ]),
    variant("no stop and no check", EXAMPLE, IGNORED_STOP, &[NO_STOP, NO_CHECK]),
    variant("constant entropy", EXAMPLE, FIXED_ENTROPY, &[(GET_ENTROPY, "if (!memset(entropy, 7, 16))")]),
    variant("a clock in milliseconds", EXAMPLE, WRONG_UNITS, &[MILLISECONDS]),
    variant("a token in a double", EXAMPLE, LOSSY_TOKEN, &[("token = value,", "token = (double)value,")]),
];

/// The variants that only the long suite runs.
#[rustfmt::skip]
pub(super) const OTHERS: &[Variant] = &[
    variant("a shared connection", ON_LEASES, None, &[]),
    variant("a slow start", ON_LEASES, None, &[ONE_NAME_AT_A_TIME, ("port = atoi", "sleep(3), port = atoi")]),
    variant("no close, with the names in turn", ON_LEASES, KEPT_CONNECTION, &[NO_CLOSE, ONE_NAME_AT_A_TIME]),
    variant("no close after a renewal", ON_LEASES, KEPT_CONNECTION, &[
        ("if (timed_out)", "if (timed_out && request.kind == TENURE_REQUEST_RENEW) return input; if (timed_out)"),
    ]),
    variant("CLOSE ignored", EXAMPLE, KEPT_CONNECTION, &[
        ("action == TENURE_ACTION_CLOSE || ", ""),
        ("if (action == TENURE_ACTION_CONNECT) {",
         "if (action == TENURE_ACTION_CONNECT && sock.fd >= 0) {
              tenure_redis_lock_connected(&lock, now(), number = value);
          } else if (action == TENURE_ACTION_CONNECT) {"),
        ("EAGAIN)) tenure_redis_lock_closed(", "EAGAIN)) close(sock.fd), sock.fd = -1, tenure_redis_lock_closed("),
    ]),
    variant("no check between steps", EXAMPLE, CACHED_CLOCK, &[NO_CHECK]),
    variant("no stop", EXAMPLE, IGNORED_STOP, &[NO_STOP]),
    variant("work after the stop", ON_LEASES, IGNORED_STOP, &[("it->left = 0, input.kind = TENURE_INPUT_RELEASE;", "")]),
    variant("Lost ignored", EXAMPLE, IGNORED_STOP, &[(" || action == TENURE_ACTION_LOST", "")]),
    variant("an unseeded generator", EXAMPLE, FIXED_ENTROPY, &[
        (GET_ENTROPY, "for (int i = 0; i < 16; i++) entropy[i] = rand(); if (0)"),
    ]),
    variant("a generator seeded with the time", EXAMPLE, FIXED_ENTROPY, &[
        (GET_ENTROPY, "srand(time(0)); for (int i = 0; i < 16; i++) entropy[i] = rand(); if (0)"),
    ]),
    variant("a clock and a TTL in milliseconds", EXAMPLE, WRONG_UNITS, &[MILLISECONDS, ("ttl * 1000", "ttl")]),
    variant("no second connection", EXAMPLE, HANG, &[("== TENURE_ACTION_CONNECT", "== TENURE_ACTION_CONNECT && !number")]),
    variant("a token in 32 bits", EXAMPLE, LOSSY_TOKEN, &[("token = value,", "token = (uint32_t)value,")]),
    variant("two random bytes", EXAMPLE, WEAK_ENTROPY, &[(GET_ENTROPY, "if (getentropy(memset(entropy, 0, 16), 2))")]),
    variant("the same entropy for each name", EXAMPLE, FIXED_ENTROPY, &[
        (GET_ENTROPY, "static uint64_t drawn[2]; if (!*drawn) getentropy(drawn, 16); if (!memcpy(entropy, drawn, 16))"),
    ]),
    variant("a grace period of 0", EXAMPLE, Some("no grace period"), &[("1000, TENURE_NEVER", "1000, 0")]),
    variant("a connect in a loop", EXAMPLE, Some("a connect that blocks or is retried in a loop"), &[
        ("fcntl(sock.fd, F_SETFL, O_NONBLOCK);", ""),
        ("if (connect(", "while (connect("),
        (" && errno != EINPROGRESS)", ") usleep(100000); if (0)"),
    ]),
    variant("no flush", EXAMPLE, Some("buffered output"), &[("dprintf(1, \"step", "printf(\"step")]),
];

const fn variant(
    name: &'static str,
    source: &'static str,
    mistake: Option<&'static str>,
    edits: &'static [Edit],
) -> Variant {
    Variant { name, source, edits, mistake }
}

/// Returns the folder of the compiled programs, which is also the prefix of their C library.
pub(super) fn folder() -> PathBuf {
    target().join("drivers")
}

impl Variant {
    pub(super) fn program(&self) -> PathBuf {
        folder().join(self.name.replace(' ', "-"))
    }

    pub(super) fn compile(&self) -> Result<()> {
        let source = self.program().with_extension("c");
        let lib = folder().join("lib");
        fs::write(&source, self.text()?)?;
        let mut gcc = command("gcc");
        if self.edits.is_empty() {
            gcc.args(["-std=c11", "-Wall", "-Wextra", "-Werror", "-pedantic"]);
        }
        gcc.arg(source).arg("-o").arg(self.program()).arg("-I").arg(folder().join("include"));
        run(gcc.arg(format!("-Wl,-rpath,{}", lib.display())).arg("-L").arg(lib).arg("-ltenure"))
    }

    /// Returns the source with the edits applied.
    fn text(&self) -> Result<String> {
        let Self { name, source, edits, .. } = self;
        let mut text = fs::read_to_string(root().join(source))?;
        for (old, new) in *edits {
            ensure!(text.matches(old).count() == 1, "{name}: `{old}` must occur once in {source}");
            text = text.replace(old, new);
        }
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_edits_of_the_long_suite_match_their_sources() -> anyhow::Result<()> {
        super::OTHERS.iter().try_for_each(|variant| variant.text().map(drop))
    }
}
