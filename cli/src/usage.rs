//! Turns the parser's errors into messages that give correct advice and show no secret.

use std::env;

use clap::{
    Parser,
    builder::StyledStr,
    error::{ContextKind, ContextValue, ErrorKind},
};

use crate::{output::visible, secrets};

/// Why `flock FD` and `flock --unlock FD` have no counterpart.
pub(crate) const NO_DESCRIPTORS: &str = "locking a file descriptor, as flock(1) can, is not \
    supported: tenure holds a lock only while it runs a command, as in `tenure run NAME COMMAND`";

/// The most characters of an argument that a message repeats.
const MAX_QUOTED: usize = 80;

/// Returns clap's message for `error` without any argument that may contain a secret.
///
/// The message quotes arguments in whole, in part, and through the errors of value parsers. So the
/// arguments are parsed again, with placeholders.
pub(crate) fn message<A: Parser>(error: &clap::Error) -> StyledStr {
    let arguments = env::args_os().map(|argument| secrets::redact_argument(&argument));
    let mut error = match A::try_parse_from(arguments) {
        Err(again) if again.use_stderr() == error.use_stderr() => again,
        Ok(_) | Err(_) => clap::Error::new(error.kind()),
    };

    // Shorten and escape the arguments that the message quotes.
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand]
    {
        if let Some(ContextValue::String(text)) = error.get(kind) {
            let mut quoted: String = text.chars().take(MAX_QUOTED).collect();
            if quoted.len() < text.len() {
                quoted.push('…');
            }
            error.insert(kind, ContextValue::String(visible(quoted.as_bytes())));
        }
    }
    replace_tips(&mut error);
    error.render()
}

/// Replaces clap's tips. It advises putting `--` before any unknown option, which would make that
/// the command to run.
fn replace_tips(error: &mut clap::Error) {
    let text = |kind| error.get(kind).map(ToString::to_string).unwrap_or_default();
    let subcommand = env::args_os().skip(1).find(|word| word != "-v" && word != "--verbose");
    let subcommand = subcommand.unwrap_or_default();
    let runs = subcommand == "run" || subcommand == "elect";
    let has_similar = [ContextKind::SuggestedArg, ContextKind::SuggestedSubcommand]
        .into_iter()
        .any(|kind| error.get(kind).is_some());

    // Choose a tip of our own, or none. An early return keeps clap's tips.
    let tip = if error.kind() == ErrorKind::InvalidSubcommand {
        let word = text(ContextKind::InvalidSubcommand);
        if subcommand == *word { subcommand_tip(&word, has_similar) } else { None }
    } else if error.kind() == ErrorKind::UnknownArgument && runs {
        option_tip(&text(ContextKind::InvalidArg), has_similar)
    } else if error.kind() == ErrorKind::UnknownArgument && subcommand.len() > 1 {
        let before_subcommand = subcommand.as_encoded_bytes().starts_with(b"-");
        let is_plain = |word: &str| !word.contains('\\') && !word.ends_with('…');
        if !before_subcommand && is_plain(&text(ContextKind::InvalidArg)) {
            return;
        }
        before_subcommand
            .then_some("options follow the subcommand: tenure run [OPTIONS] NAME COMMAND")
    } else {
        return;
    };

    error.remove(ContextKind::Suggested);
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
}

fn subcommand_tip(word: &str, has_similar: bool) -> Option<&'static str> {
    match word {
        "unlock" | "free" => Some(
            "a lock is released when its command ends, or by `tenure release` with its ticket; to \
             take it away from its holder, use `tenure break NAME --token N`",
        ),
        "ls" | "locks" => Some("`tenure list` shows the locks that are held"),
        _ if has_similar => None,
        _ => Some("to run a command under a lock, write `tenure run NAME COMMAND`"),
    }
}

fn option_tip(option: &str, has_similar: bool) -> Option<&'static str> {
    match option {
        "-u" | "--unlock" => Some(NO_DESCRIPTORS),
        "-F" | "--no-fork" => Some(
            "this option of flock(1) is not supported, because tenure has to keep running to renew \
             the lock; it passes signals on to the command",
        ),
        "--fcntl" | "--start" | "--length" => {
            Some("this option of flock(1) is not supported: a lock is a name, not a part of a file")
        }
        "--term" | "--lease" | "--expiry" => Some("the option for a lease's length is --ttl"),
        _ if has_similar => None,
        _ => Some(
            "the command's own options follow the command, and a name that starts with a dash goes \
             between two `--`, as in `-- -NAME -- COMMAND`",
        ),
    }
}
