//! The command to run, as the command line gives it.

use std::{
    env,
    ffi::{OsStr, OsString},
};

use crate::{exit::Failure, secrets, usage::NO_DESCRIPTORS};

/// A program and its arguments.
pub(crate) struct Invocation(Vec<OsString>);

impl Invocation {
    /// `words` are what follows the lock's `name`, and `script` is the value of `-c`.
    pub(crate) fn of(
        name: &OsStr,
        mut words: Vec<OsString>,
        script: Option<OsString>,
    ) -> Result<Self, Failure> {
        if let Some(script) = script {
            secrets::check_script(&script)?;
            let shell = env::var_os("SHELL").filter(|shell| !shell.is_empty());
            return Ok(Self(vec![shell.unwrap_or_else(|| "/bin/sh".into()), "-c".into(), script]));
        }
        // In `tenure run $UNSET -- rm -r x`, the program must not be taken for the name. The parser
        // drops the `--`, so look for it in the raw arguments, just before the name.
        let mut before = env::args_os().rev().skip(words.len());
        if before.next().is_some_and(|it| it == name) && before.next().is_some_and(|it| it == "--")
        {
            if words.first().is_none_or(|word| word != "--") {
                return Err(Failure::usage(
                    "the lock's name is missing: put <NAME> before the `--`",
                ));
            }
            words.remove(0);
        }

        if words.is_empty() {
            let is_descriptor = name.to_str().is_some_and(|name| name.parse::<u16>().is_ok());
            let missing =
                "the command is missing: put <CMD> after the lock's name, or use -c STRING";
            return Err(Failure::usage(if is_descriptor { NO_DESCRIPTORS } else { missing }));
        }
        secrets::check_command(&words)?;
        Ok(Self(words))
    }

    pub(super) fn words(&self) -> &[OsString] {
        &self.0
    }
}
