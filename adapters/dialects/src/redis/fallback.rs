//! Running the scripts on a server that has single commands disabled, renamed or forbidden.
//!
//! A request that fails with an [`Unavailable`] error can be sent again in another form. Every
//! script may be repeated with the same arguments.

use super::{ErrorReply, layout::position};

/// Lua text to put before a script. It replaces each command that the server lacks or forbids with
/// an equivalent, such as `UNLINK` for `DEL`. The original command's error is kept if none works.
pub const SUBSTITUTES: &str = include_str!("substitutes.lua");

/// What a server refused to run because it is disabled, renamed or forbidden.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unavailable {
    /// `EVALSHA`. Use `EVAL`.
    EvalSha,
    /// `EVAL`. Use `SCRIPT LOAD` and `EVALSHA`.
    Eval,
    /// `HELLO`, or its version 3. Use `AUTH` and RESP2.
    Hello,
    /// A command inside a script. Put [`SUBSTITUTES`] before the script.
    InScript,
}

impl Unavailable {
    /// Parses an error reply, given without its leading `-`. Returns `None` for any other error.
    #[must_use]
    pub fn read(line: &[u8]) -> Option<Self> {
        let after = |text: &str| line.get(position(text.as_bytes(), line)?..)?.get(text.len()..);
        if ErrorReply::read(line).code() == "NOPROTO" {
            return Some(Self::Hello);
        }

        // The arguments that follow the command's name in this error are the client's own.
        let named = if line.starts_with(b"NOPERM") {
            after("permissions to run the ")
        } else {
            line.strip_prefix(b"ERR unknown command ")
        };
        let Some(named) = named else {
            let in_script = ["called from ", "can't run this command", "permissions to run the "];
            return in_script.into_iter().find_map(after).map(|_| Self::InScript);
        };

        let name = named.split(|byte| !byte.is_ascii_alphabetic()).find(|word| !word.is_empty())?;
        [("EVALSHA", Self::EvalSha), ("EVAL", Self::Eval), ("HELLO", Self::Hello)]
            .into_iter()
            .find(|(command, _)| name.eq_ignore_ascii_case(command.as_bytes()))
            .map(|(_, unavailable)| unavailable)
    }
}

#[cfg(test)]
mod tests {
    use super::{Unavailable::*, *};

    #[test]
    fn the_unavailable_command_is_recognised_in_every_version() {
        for (line, expected) in [
            ("ERR unknown command `EVALSHA`, with args beginning with: `eval`", Some(EvalSha)),
            ("ERR unknown command 'EVAL', with args beginning with: 'called from '", Some(Eval)),
            ("ERR unknown command 'HELLO'", Some(Hello)),
            ("NOPROTO unsupported protocol version", Some(Hello)),
            ("NOPERM User eval has no permissions to run the 'evalsha' command", Some(EvalSha)),
            ("@user_script: 9: Unknown Redis command called from Lua script", Some(InScript)),
            ("ERR Unknown command called from script", Some(InScript)),
            (
                "ERR The user executing the script can't run this command or subcommand",
                Some(InScript),
            ),
            (
                "ERR ACL failure in script: User a has no permissions to run the 'del' command",
                Some(InScript),
            ),
            ("ERR unknown command 'INFO', with args beginning with: 'EVAL'", None),
            ("NOPERM No permissions to access a key", None),
            ("ERR ACL failure in script: No permissions to access a key", None),
            ("OOM command not allowed when used memory > 'maxmemory'.", None),
        ] {
            assert_eq!(Unavailable::read(line.as_bytes()), expected, "{line}");
        }
    }
}
