//! The commands before a connection's first request: the login, the database and the self-check.

use super::{
    error::Error,
    options::Options,
    reader::{Kind, Piece, Reader},
};
use crate::redis::{
    Layout, Word, resp,
    settings::{Concern, QUERIES, Query, Settings},
};

#[derive(Clone, Copy)]
pub(super) struct Handshake {
    step: Step,
    pub(super) settings: Settings,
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

impl Handshake {
    pub(super) fn new(options: &Options<impl AsRef<[u8]>>) -> Self {
        let mut handshake = Self { step: Step::Login, settings: Settings::default() };
        if options.credentials().is_none() {
            handshake.step = handshake.next_step(options.database);
        }
        handshake
    }

    pub(super) fn is_done(&self) -> bool {
        self.step == Step::Done
    }

    /// Makes the next error end the handshake, whatever it says, as one in reply to a login does.
    pub(super) const fn expect_refusal(&mut self) {
        self.step = Step::Login;
    }

    /// Writes the current command from the offset `from`. Returns the length of that part, and of
    /// the whole command.
    pub(super) fn encode(
        &self,
        options: &Options<impl AsRef<[u8]>>,
        from: usize,
        buffer: &mut [u8],
    ) -> (usize, usize) {
        let (user, password) = options.credentials().unwrap_or_default();
        let database = Word::number(options.database.into());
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
        (resp::encode_part(args.iter(), from, buffer).len(), resp::encoded_len(args.iter()))
    }

    /// Returns a reader for the reply to the current command, or to a request.
    pub(super) fn reader(&self) -> Reader {
        Reader::new(self.step == Step::Check(Query::Info))
    }

    /// Takes a piece of the reply, and goes to the next command after the last piece.
    pub(super) fn read(
        &mut self,
        piece: Piece,
        text: &[u8],
        database: u32,
    ) -> Result<(), Error<'static>> {
        match (self.step, piece.kind, piece.index) {
            (Step::Login | Step::Select, Kind::Text, 0) if text == b"OK" => {}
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
            return Ok(());
        }
        if self.settings.layout() != Layout::Standalone {
            return Err(Error::Cluster);
        }
        if let Some(concern) = self.settings.concerns().find(|concern| concern.is_unsafe()) {
            return Err(Error::Unsafe(concern));
        }
        self.step = self.next_step(database);
        Ok(())
    }

    fn next_step(&self, database: u32) -> Step {
        let query = match self.step {
            Step::Login if database != 0 => return Step::Select,
            Step::Login | Step::Select => QUERIES.first(),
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
