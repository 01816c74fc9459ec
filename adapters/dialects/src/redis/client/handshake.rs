//! The commands before a connection's first request: the login, the database and the self-check.

use super::{
    error::Error,
    options::Options,
    reader::{Kind, Piece, Reader},
    request::encode,
    setup::Setup,
};
use crate::redis::{
    ErrorReply, Layout, Namespace, Word,
    settings::{Concern, QUERIES, Query, Settings},
};

/// The [`Setup`] that applies [`Options`].
pub struct Handshake<T> {
    pub(super) options: Options<T>,
    step: Step,
    settings: Settings,
    /// The settings of the last server that was accepted, and how many of its warnings were reported.
    accepted: Option<(Settings, usize)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Login,
    Select,
    Check(Query),
    /// Shows a cluster or a replica that refuses `INFO`. `field` names the value that comes next.
    Hello {
        field: &'static [u8],
    },
    Done,
}

impl<T: AsRef<[u8]>> Handshake<T> {
    /// Creates a handshake that has not seen a server.
    pub fn new(options: Options<T>) -> Self {
        Self { options, step: Step::Login, settings: Settings::default(), accepted: None }
    }

    pub(super) fn warning(&self) -> Option<Concern> {
        self.accepted.and_then(|(settings, reported)| settings.concerns().nth(reported))
    }

    fn next_step(&self) -> Step {
        let query = match self.step {
            // Also for database 0, because a socket from the host's pool may have another selected.
            Step::Login => return Step::Select,
            Step::Select => QUERIES.first(),
            Step::Check(last) => QUERIES.iter().skip_while(|query| **query != last).nth(1),
            Step::Hello { .. } | Step::Done => return Step::Done,
        };
        match query {
            Some(query) => Step::Check(*query),
            None if self.settings.concerns().any(|it| it == Concern::InfoHidden) => {
                Step::Hello { field: b"" }
            }
            None => Step::Done,
        }
    }
}

impl<T: AsRef<[u8]>> Setup for Handshake<T> {
    /// The second loads the script.
    const ROUND_TRIPS: u64 = 2;

    fn restart(&mut self) {
        (self.step, self.settings) = (Step::Login, Settings::default());
        if self.options.credentials().is_none() {
            self.step = self.next_step();
        }
    }

    fn is_done(&self) -> bool {
        self.step == Step::Done
    }

    /// Any error in reply to a login ends the handshake.
    fn expect_refusal(&mut self) -> bool {
        if !self.is_done() {
            self.step = Step::Login;
        }
        !self.is_done()
    }

    fn encode(&self, from: usize, buffer: &mut [u8]) -> (usize, usize) {
        let (user, password) = self.options.credentials().unwrap_or_default();
        let database = Word::number(self.options.database.into());
        let mut words = [&b""[..]; 3];
        let args: &[&[u8]] = match self.step {
            Step::Login => &[b"AUTH", user, password],
            Step::Select => &[b"SELECT", database.as_bytes()],
            Step::Check(query) => {
                words.iter_mut().zip(query.args()).for_each(|(word, arg)| *word = arg.as_bytes());
                words.get(..query.args().len()).unwrap_or_default()
            }
            Step::Hello { .. } | Step::Done => &[b"HELLO", b"2"],
        };
        encode(args, from, buffer)
    }

    fn reader(&self) -> Reader {
        Reader::new(self.step == Step::Check(Query::Info))
    }

    fn read(&mut self, piece: Piece, text: &[u8]) -> Result<bool, Error<'static>> {
        match (self.step, piece.kind, piece.index) {
            (Step::Login | Step::Select, Kind::Text, 0) if text == b"OK" => {}
            (Step::Select, Kind::Error, 0)
                if self.options.database == 0 && is_unavailable(text) =>
            {
                self.settings.read_error(text).map_err(|_| Error::server(text))?
            }
            (Step::Login | Step::Select, Kind::Error, 0) => return Err(Error::server(text)),
            (Step::Login | Step::Select, ..) => return Err(Error::Garbled),
            (_, Kind::Error, 0) => {
                self.settings.read_error(text).map_err(|_| Error::server(text))?
            }
            (Step::Check(query @ Query::Info), Kind::Text, 0)
            | (Step::Check(query), Kind::Text, 2) => self.settings.read_text(query, text),
            (Step::Hello { field }, ..) => {
                self.settings.read_hello(field, text);
                let field = [&b"mode"[..], b"role"].into_iter().find(|name| *name == text);
                self.step = Step::Hello { field: field.unwrap_or_default() };
            }
            _ => {}
        }
        if !piece.is_last {
            return Ok(false);
        }
        if self.settings.layout() != Layout::Standalone {
            return Err(Error::Cluster);
        }
        if let Some(concern) = self.settings.concerns().find(|concern| concern.is_unsafe()) {
            return Err(Error::Unsafe(concern));
        }
        self.step = self.next_step();
        if self.is_done() && self.accepted.is_none_or(|(old, _)| old != self.settings) {
            self.accepted = Some((self.settings, 0));
        }
        Ok(true)
    }

    fn password(&self) -> Option<&[u8]> {
        self.options.credentials().map(|(_, password)| password)
    }

    fn namespace(&self) -> Option<Namespace<'_>> {
        Some(self.options.namespace())
    }

    fn has_accepted(&self) -> bool {
        self.accepted.is_some()
    }

    fn take_warning(&mut self) -> Option<Concern> {
        let (concern, (_, reported)) = (self.warning()?, self.accepted.as_mut()?);
        *reported = reported.saturating_add(1);
        Some(concern)
    }
}

/// Returns whether an error says that the command is forbidden, unknown or unsupported. Proxies and
/// hosted services have no common code for that.
fn is_unavailable(line: &[u8]) -> bool {
    const PHRASES: [&str; 9] = [
        "unknown command",
        "unsupported",
        "not support",
        "not allowed",
        "not implemented",
        "command is not available",
        "invalid command",
        "disabled",
        "forbid",
    ];
    let has = |phrase: &&str| {
        line.windows(phrase.len().max(1)).any(|part| part.eq_ignore_ascii_case(phrase.as_bytes()))
    };
    ErrorReply::read(line).is_permission_denied() || PHRASES.iter().any(has)
}
