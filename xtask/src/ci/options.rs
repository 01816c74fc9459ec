//! The arguments of `cargo xtask ci`.

use std::num::NonZeroUsize;

use anyhow::{Context as _, Result, bail, ensure};

#[derive(Clone, Copy, Default)]
pub(crate) struct Options<'a> {
    /// If set, a test that timed out fails without being repeated.
    pub(crate) strict: bool,
    /// How often each test runs.
    pub(crate) repeat: Option<usize>,
    /// How many of those runs are concurrent.
    pub(crate) copies: Option<usize>,
    /// Selects what runs: a binding, a package, or a part of a Rust test's name.
    pub(crate) filter: Option<&'a str>,
}

impl<'a> Options<'a> {
    pub(crate) fn parse(args: &[&'a str]) -> Result<Self> {
        let mut options = Self::default();
        let mut args = args.iter().copied();
        while let Some(arg) = args.next() {
            let mut number = || {
                let number = args.next().and_then(|text| text.parse().ok()).map(NonZeroUsize::get);
                number.with_context(|| format!("{arg} needs a number above 0"))
            };
            match arg {
                "--strict" => options.strict = true,
                "--repeat" => options.repeat = Some(number()?),
                "--copies" => options.copies = Some(number()?),
                _ if !arg.starts_with('-') && options.filter.is_none() => {
                    options.filter = Some(arg)
                }
                _ => bail!(
                    "unexpected `{arg}`; the usage is ci [--strict] [--repeat N [--copies N]] [FILTER]"
                ),
            }
        }
        ensure!(options.copies.is_none() || options.repeat.is_some(), "--copies needs --repeat");
        if options.repeat.is_some() {
            options.strict = true;
        }
        Ok(options)
    }

    /// Returns whether the lints, the simulators and the documentation's tests run too.
    pub(crate) const fn is_whole_tier(self) -> bool {
        self.filter.is_none() && self.repeat.is_none()
    }
}
