//! The commands before a connection's first request: the login, the database and the self-check.
//!
//! The commands are sent together, as one pipeline. Over TLS their replies arrive in one TLS
//! record, which must fit a small device's buffer of 4 KiB. The long sections of `INFO` are
//! therefore left to a later pipeline, and requested only if a setting is still unknown.

use super::{
    error::Error,
    options::Options,
    reader::{Kind, Piece, Reader},
    request::encode,
    setup::Setup,
};
use crate::redis::{
    Arg, ErrorReply, Layout, Namespace,
    resp::number,
    settings::{Query, Settings, SettingsIssue},
};

/// A set of commands, which are sent from the lowest bit up. Long replies come last, because a serial
/// line has to buffer what arrives while the host is still writing.
type Commands = u16;

const LOGIN: Commands = 1;
/// It is sent even for database 0, because a socket from the host's pool may have another database
/// selected.
const SELECT: Commands = 1 << 1;
const POLICY: Commands = 1 << 2;
const APPEND_ONLY: Commands = 1 << 3;
const APPEND_FSYNC: Commands = 1 << 4;
const SENTINELS: Commands = 1 << 5;
const HELLO: Commands = 1 << 6;
/// No other command in the manual's ACL shows whether the server has replicas.
const INFO_REPLICATION: Commands = 1 << 7;
const INFO_MEMORY: Commands = 1 << 8;
const INFO_PERSISTENCE: Commands = 1 << 9;
const INFO_SERVER: Commands = 1 << 10;
const INFO_CLUSTER: Commands = 1 << 11;
/// For a server that has `INFO`, but not all of its sections.
const INFO_ALL: Commands = 1 << 12;

/// The commands that the first pipeline on every socket includes.
const ALWAYS: Commands =
    SELECT | POLICY | APPEND_ONLY | APPEND_FSYNC | SENTINELS | HELLO | INFO_REPLICATION;

/// After this many damaged handshakes in a row, commands are sent one at a time.
const DAMAGED_BEFORE_SEQUENTIAL: u8 = 2;

/// The [`Setup`] that applies [`Options`].
pub struct Handshake<T> {
    pub(super) options: Options<T>,
    pub(super) wants_resp3: bool,
    pub(super) is_resp3: bool,
    /// The ID that `HELLO` gave this socket, or 0 if it gave none.
    pub(super) client_id: u64,
    /// The unanswered commands of the current pipeline.
    pending: Commands,
    /// The commands of all pipelines on this socket.
    requested: Commands,
    is_info_refused: bool,
    login: Login,
    /// How many handshakes in a row got damaged replies. See [`Self::is_sequential`].
    damaged: u8,
    /// The field of `HELLO` whose value comes next.
    field: Field,
    pub(super) settings: Settings,
    /// The last server that passed the self-check.
    accepted: Option<AcceptedServer>,
}

#[derive(Clone, Copy)]
struct AcceptedServer {
    settings: Settings,
    /// How many of its warnings have been reported.
    reported: usize,
}

/// The form of `AUTH`. Redis accepts a password that it does not need only with the user's name, and
/// Kvrocks accepts no name.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Login {
    WithUser,
    /// The name was refused. The rest of the pipeline is ignored, and then sent again.
    UserRefused,
    PasswordOnly,
}

#[derive(Clone, Copy)]
enum Field {
    Mode,
    Role,
    Version,
    Protocol,
    ClientId,
    Other,
}

impl<T: AsRef<[u8]>> Handshake<T> {
    /// Creates a handshake that has not seen a server.
    pub fn new(options: Options<T>) -> Self {
        Self {
            options,
            wants_resp3: false,
            is_resp3: false,
            client_id: 0,
            pending: ALWAYS,
            requested: 0,
            is_info_refused: false,
            login: Login::WithUser,
            damaged: 0,
            field: Field::Other,
            settings: Settings::default(),
            accepted: None,
        }
    }

    /// Returns the accepted server's next unreported warning. An issue that refuses acquires is
    /// instead the error of each acquire.
    pub(super) fn warning(&self) -> Option<SettingsIssue> {
        let server = self.accepted.as_ref()?;
        server.settings.concerns().filter(|issue| !issue.is_unsafe()).nth(server.reported)
    }

    /// Returns whether to send one command at a time from now on. A half-duplex line, or a UART
    /// without a buffer, loses the replies that arrive while the host is still writing.
    const fn is_sequential(&self) -> bool {
        self.damaged >= DAMAGED_BEFORE_SEQUENTIAL
    }

    /// Writes `command` into `buffer`, skipping the first `from` bytes of its encoding. Returns the
    /// length of the part written, and of the whole command.
    ///
    /// Each setting and section has its own command, because Redis 6 takes only one argument for
    /// `CONFIG GET` and for `INFO`.
    fn encode_one(&self, command: Commands, from: usize, buffer: &mut [u8]) -> (usize, usize) {
        let (user, password) = self.options.credentials().unwrap_or_default();
        let database = Arg::number(self.options.database.into());
        let args: &[&[u8]] = match command {
            LOGIN if self.login == Login::PasswordOnly => &[b"AUTH", password],
            LOGIN => &[b"AUTH", user, password],
            SELECT => &[b"SELECT", database.as_bytes()],
            POLICY => &[b"CONFIG", b"GET", b"maxmemory-policy"],
            APPEND_ONLY => &[b"CONFIG", b"GET", b"appendonly"],
            APPEND_FSYNC => &[b"CONFIG", b"GET", b"appendfsync"],
            SENTINELS => &[b"PUBSUB", b"NUMSUB", b"__sentinel__:hello"],
            HELLO if self.wants_resp3 => &[b"HELLO", b"3"],
            HELLO => &[b"HELLO", b"2"],
            INFO_REPLICATION => &[b"INFO", b"replication"],
            INFO_MEMORY => &[b"INFO", b"memory"],
            INFO_PERSISTENCE => &[b"INFO", b"persistence"],
            INFO_SERVER => &[b"INFO", b"server"],
            INFO_CLUSTER => &[b"INFO", b"cluster"],
            _ => &[b"INFO"],
        };
        encode(args, from, buffer)
    }

    fn read_hello(&mut self, text: &[u8]) {
        self.settings.read_product(text);
        match self.field {
            Field::Mode => self.settings.read_hello(b"mode", text),
            Field::Role => self.settings.read_hello(b"role", text),
            Field::Version => self.settings.read_version(text),
            Field::Protocol => self.is_resp3 = text == b"3",
            // The list of modules comes later, and may have the same word.
            Field::ClientId if self.client_id == 0 => self.client_id = number(text).unwrap_or(0),
            Field::ClientId | Field::Other => {}
        }
        self.field = match text {
            _ if text == b"mode" => Field::Mode,
            _ if text == b"role" => Field::Role,
            _ if text == b"version" => Field::Version,
            _ if text == b"proto" => Field::Protocol,
            _ if text == b"id" => Field::ClientId,
            _ => Field::Other,
        };
    }

    /// Returns whether the error `line` refuses the name of the default user, which can be left out.
    fn refuses_user_name(&self, line: &[u8]) -> bool {
        self.login == Login::WithUser
            && self.options.credentials().is_some_and(|(user, _)| user == b"default")
            && line.starts_with(b"ERR wrong number of arguments")
    }

    /// Returns the commands that may show what is still unknown.
    fn next_pipeline(&self) -> Commands {
        let settings = &self.settings;
        let unless = |is_known, commands| if is_known { 0 } else { commands & !self.requested };
        let mode = unless(settings.is_single_server(), INFO_SERVER | INFO_CLUSTER);
        let knows_eviction = settings.knows_policy() && !settings.lacks_memory_limit();
        let storage = unless(knows_eviction, INFO_MEMORY)
            | unless(settings.append_only.is_some(), INFO_PERSISTENCE);
        // All four sections together could exceed 4 KiB.
        let sections = if mode == 0 { storage } else { mode };
        if self.is_info_refused || self.requested & INFO_ALL != 0 {
            0
        } else if sections != 0 && settings.has_info {
            sections
        } else {
            unless(settings.is_single_server() && settings.knows_policy(), INFO_ALL)
        }
    }

    /// Checks the server once a whole pipeline is answered, and chooses the next pipeline.
    fn finish_pipeline(&mut self) -> Result<(), Error<'static>> {
        if self.login == Login::UserRefused {
            self.restart();
            self.login = Login::PasswordOnly;
            return Ok(());
        }
        if !self.is_sequential() {
            self.damaged = 0;
        }

        if self.settings.layout() != Layout::Standalone {
            return Err(Error::Cluster);
        }
        if let Some(issue) = self.settings.refusal() {
            return Err(Error::Unsafe(issue));
        }

        self.pending = self.next_pipeline();
        self.requested |= self.pending;
        if self.is_done() && self.accepted.is_none_or(|old| old.settings != self.settings) {
            self.accepted = Some(AcceptedServer { settings: self.settings, reported: 0 });
        }
        Ok(())
    }
}

impl<T: AsRef<[u8]>> Setup for Handshake<T> {
    /// The second round trip loads the script.
    const ROUND_TRIPS: u64 = 2;

    fn restart(&mut self) {
        // A server that hides `CONFIG GET` costs a second round trip only once. Its eviction policy
        // is then requested at once, and its persistence, which refuses no server, is remembered.
        let login = if self.password().is_some() { LOGIN } else { 0 };
        self.login = Login::WithUser;
        self.pending = login | ALWAYS | (self.requested & INFO_MEMORY);
        self.requested = self.pending;

        self.settings = self.options.settings();
        self.settings.append_only = self.accepted.and_then(|old| old.settings.append_only);
        self.is_resp3 = false;
        self.client_id = 0;
        self.is_info_refused = false;
        self.field = Field::Other;
    }

    fn is_done(&self) -> bool {
        self.pending == 0
    }

    /// Any error in reply to a login ends the handshake.
    fn expect_refusal(&mut self) -> bool {
        if !self.is_done() {
            self.pending = LOGIN;
        }
        !self.is_done()
    }

    fn encode(&self, from: usize, buffer: &mut [u8]) -> (usize, usize) {
        if self.is_sequential() {
            return self.encode_one(first(self.pending), from, buffer);
        }

        let mut rest = self.pending;
        let mut length = 0_usize;
        let mut total = 0_usize;
        while rest != 0 {
            let space = buffer.get_mut(length..).unwrap_or_default();
            let (part, whole) = self.encode_one(first(rest), from.saturating_sub(total), space);
            length = length.saturating_add(part);
            total = total.saturating_add(whole);
            rest ^= first(rest);
        }

        // Only a login makes the pipeline longer than the buffer. Its last byte goes with the other
        // commands, so that no reply needs the buffer before everything is sent.
        if from.saturating_add(length) < total {
            let (_, login) = self.encode_login(0, &mut []);
            length = length.min(login.saturating_sub(from).saturating_sub(1));
        }
        (length, total)
    }

    fn encode_login(&self, from: usize, buffer: &mut [u8]) -> (usize, usize) {
        self.encode_one(LOGIN, from, buffer)
    }

    fn reader(&self) -> Reader {
        Reader::new(first(self.pending) >= INFO_REPLICATION)
    }

    fn read(&mut self, piece: Piece, text: &[u8]) -> Result<bool, Error<'static>> {
        let command = first(self.pending);
        match (command, piece.kind, piece.index) {
            _ if self.login == Login::UserRefused => {}
            (LOGIN, Kind::Error, 0) if self.refuses_user_name(text) => {
                self.login = Login::UserRefused;
            }
            (_, Kind::Error, 0) => {
                let is_required = command == LOGIN
                    || (command == SELECT && (self.options.database != 0 || !is_unavailable(text)));
                if is_required || self.settings.read_error(text).is_err() {
                    return Err(Error::server(text));
                }
                if command == INFO_REPLICATION && ErrorReply::read(text).is_permission_denied() {
                    self.is_info_refused = true;
                }
            }
            (LOGIN | SELECT, Kind::Text, 0) if text == b"OK" => {}
            (LOGIN | SELECT, ..) => return Err(Error::Garbled),
            (POLICY, Kind::Text, 2) => self.settings.read_text(Query::EvictionPolicy, text),
            (APPEND_ONLY, Kind::Text, 2) if !text.is_empty() => {
                self.settings.append_only = Some(text == b"yes");
            }
            (APPEND_FSYNC, Kind::Text, 2) => self.settings.read_text(Query::AppendFsync, text),
            (SENTINELS, Kind::Text, 2) => self.settings.read_text(Query::Sentinels, text),
            (HELLO, ..) => self.read_hello(text),
            // RESP3 puts the format before the first line.
            (INFO_REPLICATION.., Kind::Text, 0) => {
                self.settings.read_text(Query::Info, text.strip_prefix(b"txt:").unwrap_or(text));
            }
            _ => {}
        }

        if !piece.is_last {
            return Ok(false);
        }
        if self.pending != command {
            self.pending ^= command;
            return Ok(self.is_sequential());
        }
        self.finish_pipeline()?;
        Ok(true)
    }

    fn note_damage(&mut self) {
        if !self.is_done() {
            self.damaged = self.damaged.saturating_add(1);
        }
    }

    fn password(&self) -> Option<&[u8]> {
        self.options.credentials().map(|(_, password)| password)
    }

    fn namespace(&self) -> Option<Namespace<'_>> {
        Some(self.options.namespace())
    }

    /// The address has led to a primary before.
    fn expects_failover(&self) -> bool {
        self.accepted.is_some()
    }

    fn refusal_of_acquires(&self) -> Option<SettingsIssue> {
        self.settings.refusal_of_acquires()
    }

    fn take_warning(&mut self) -> Option<SettingsIssue> {
        let issue = self.warning()?;
        let AcceptedServer { reported, .. } = self.accepted.as_mut()?;
        *reported = reported.saturating_add(1);
        Some(issue)
    }
}

/// Returns the command that is sent first, which is the lowest bit of the set.
const fn first(commands: Commands) -> Commands {
    commands.isolate_lowest_one()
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
