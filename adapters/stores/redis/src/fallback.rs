//! Runs scripts on a server that has single commands disabled, renamed or forbidden.

use std::{
    borrow::Cow,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use redis::{Arg, Cmd, Pipeline, Value, cmd};
use tenure_dialects::redis::{
    Script,
    fallback::{SUBSTITUTES, Unavailable},
};
use tenure_store::StoreError;

use crate::{failure::error_in, key_options::packed, session::Session};

/// What one connection has found to be unavailable.
#[derive(Default)]
pub(crate) struct Fallbacks {
    no_evalsha: AtomicBool,
    no_eval: AtomicBool,
    /// Whether a command inside a script is unavailable, so that scripts need [`SUBSTITUTES`].
    substitutes: AtomicBool,
}

/// The values of [`Fallbacks`] at one moment.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Snapshot {
    no_evalsha: bool,
    no_eval: bool,
    substitutes: bool,
}

/// A command for one session.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) command: &'a Cmd,
    /// Whether it follows an `ASK` redirect.
    pub(crate) asking: bool,
    pub(crate) time_left: Option<Duration>,
}

impl Request<'_> {
    pub(crate) async fn send(self, session: &Session) -> Result<Value, StoreError> {
        if !self.asking {
            return session.send(self.command, self.time_left).await;
        }
        // Rare, and boxed to keep every other request's future small.
        Box::pin(async {
            let mut both = Pipeline::with_capacity(2);
            both.cmd("ASKING").add_command(self.command.clone());
            Ok(session.send_all(&both, self.time_left).await?.pop().unwrap_or(Value::Nil))
        })
        .await
    }
}

impl Fallbacks {
    /// Returns whether scripts cannot be sent in their usual form.
    pub(crate) fn are_needed(&self) -> bool {
        self.no_evalsha.load(Relaxed)
            || self.no_eval.load(Relaxed)
            || self.substitutes.load(Relaxed)
    }

    /// Records what `reply` shows to be unavailable, and returns whether it shows anything.
    pub(crate) fn learn(&self, reply: &Value) -> bool {
        let flag = match error_in(reply).and_then(|line| Unavailable::read(line.as_bytes())) {
            Some(Unavailable::EvalSha) => &self.no_evalsha,
            Some(Unavailable::Eval) => &self.no_eval,
            Some(Unavailable::InScript) => &self.substitutes,
            Some(_) | None => return false,
        };
        flag.store(true, Relaxed);
        true
    }

    /// Sends a script in a form that the server accepts. It is sent again only after a refusal, and
    /// only in a form that has not been tried.
    pub(crate) async fn send(
        &self,
        session: &Session,
        request: Request<'_>,
    ) -> Result<Value, StoreError> {
        let args: Vec<&[u8]> = args(request.command).collect();
        let (source, rest) = match args.as_slice() {
            [b"EVAL", source, rest @ ..] => (Some(*source), rest),
            [b"EVALSHA", sha1, rest @ ..] => {
                let script = Script::ALL.into_iter().find(|script| script.sha1.as_bytes() == *sha1);
                (script.map(|script| script.source.as_bytes()), rest)
            }
            _ => (None, &[][..]),
        };
        let Some(source) = source else { return request.send(session).await };

        loop {
            let known = self.snapshot();
            let reply = Self::send_as(known, session, request, source, rest).await?;
            if !self.learn(&reply) || self.snapshot() == known {
                return Ok(reply);
            }
        }
    }

    /// Sends the script `source` with the arguments `rest`, avoiding what is known to be
    /// unavailable.
    async fn send_as(
        Snapshot { no_evalsha, no_eval, substitutes }: Snapshot,
        session: &Session,
        request: Request<'_>,
        source: &[u8],
        rest: &[&[u8]],
    ) -> Result<Value, StoreError> {
        let source: Cow<'_, _> = if substitutes {
            [SUBSTITUTES.as_bytes(), source].concat().into()
        } else {
            source.into()
        };
        let command = |name: &str, script: &[u8]| {
            packed([&[name.as_bytes(), script], rest].concat().into_iter())
        };
        if no_evalsha {
            return Request { command: &command("EVAL", &source), ..request }.send(session).await;
        }

        let by_hash =
            command("EVALSHA", sha1_smol::Sha1::from(&source).digest().to_string().as_bytes());
        let by_hash = Request { command: &by_hash, ..request };
        let reply = by_hash.send(session).await?;
        if !error_in(&reply).is_some_and(|line| line.starts_with("NOSCRIPT")) {
            return Ok(reply);
        }

        // The server does not have the script. Send its source, or else load it and try the hash
        // again.
        if !no_eval {
            return Request { command: &command("EVAL", &source), ..request }.send(session).await;
        }
        let mut load = cmd("SCRIPT");
        load.arg("LOAD").arg(&*source);
        let loaded = session.send(&load, request.time_left).await?;
        if error_in(&loaded).is_some() { Ok(loaded) } else { by_hash.send(session).await }
    }

    fn snapshot(&self) -> Snapshot {
        Snapshot {
            no_evalsha: self.no_evalsha.load(Relaxed),
            no_eval: self.no_eval.load(Relaxed),
            substitutes: self.substitutes.load(Relaxed),
        }
    }
}

/// Returns the command's name and arguments.
pub(crate) fn args(command: &Cmd) -> impl Iterator<Item = &[u8]> {
    command.args_iter().filter_map(|arg| if let Arg::Simple(arg) = arg { Some(arg) } else { None })
}
