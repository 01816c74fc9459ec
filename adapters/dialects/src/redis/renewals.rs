//! Batched renewals: one script renews many locks, with a separate result for each.
//!
//! This suits a client that holds many locks and collects the renewals that are due together. All
//! locks of a batch must be on [a single server](super::settings::Settings::is_single_server), or
//! in a cluster in one hash slot.

use core::time::Duration;

use tenure_core::{Failure, Nonce, Reply};

use super::{
    Answer, Arg, DialectError, ErrorReply, Namespace, Script,
    conversation::{lock_key, time_to_live, whole_millis},
};

/// The maximum number of locks in a batch. The script blocks the server for about 4 µs per lock.
pub const MOST: usize = 64;

/// The number of arguments before the keys: the command's name, the script and the key count.
const HEAD_LEN: usize = 3;

/// Each renewal contributes a key, a nonce and a TTL.
const ARGS_PER_RENEWAL: usize = 3;

/// Starts renewing these locks. Renewals after the first [`MOST`] are omitted.
#[must_use]
pub fn renew_many<'a>(renewals: &'a [Renewal<'a>]) -> (Conversation<'a>, Command<'a>) {
    let renewals = renewals.get(..MOST).unwrap_or(renewals);
    let conversation = Conversation { renewals, sent_source: false };
    (conversation, Command { name: "EVALSHA", script: Script::RENEW_MANY.sha1, renewals })
}

/// One renewal in a batch.
#[derive(Clone, Copy, Debug)]
pub struct Renewal<'a> {
    key: Arg<'a>,
    nonce: Nonce,
    term: Duration,
    time_to_live: Arg<'a>,
}

impl<'a> Renewal<'a> {
    /// Creates a renewal of `lock`, held by `nonce`, for another `term`.
    ///
    /// # Errors
    ///
    /// [`DialectError::ReservedName`] or [`DialectError::TermTooShort`].
    pub fn new(lock: &'a [u8], nonce: Nonce, term: Duration) -> Result<Self, DialectError> {
        let key = lock_key(lock)?;
        let time_to_live = time_to_live(term)?;
        Ok(Self { key, nonce, term: whole_millis(term), time_to_live })
    }

    /// Returns the size of the buffer that [`in_namespace`](Self::in_namespace) needs.
    #[must_use]
    pub fn buffer_len(&self, namespace: &Namespace<'_>) -> usize {
        namespace.buffer_len_of([self.key.as_bytes()].into_iter())
    }

    /// Returns the renewal of the same lock in `namespace`. Its key is written to the start of
    /// `buffer`, which is left with the rest. Returns `None` if `buffer` is too short.
    #[must_use]
    pub fn in_namespace(
        self,
        namespace: &Namespace<'_>,
        buffer: &mut &'a mut [u8],
    ) -> Option<Self> {
        if namespace.prefix().is_empty() {
            return Some(self);
        }
        Some(Self { key: Arg::borrowed(namespace.lock_key(self.key.as_bytes(), buffer)?), ..self })
    }
}

/// The command that renews a batch.
#[derive(Clone, Copy, Debug)]
pub struct Command<'a> {
    name: &'static str,
    script: &'static str,
    renewals: &'a [Renewal<'a>],
}

impl<'a> Command<'a> {
    /// Returns the command's name, followed by its arguments.
    pub fn args(self) -> impl ExactSizeIterator<Item = Arg<'a>> + Clone {
        // All keys come first, followed by a nonce and a TTL for each.
        let len = self.renewals.len().saturating_mul(ARGS_PER_RENEWAL).saturating_add(HEAD_LEN);
        (0..len).map(move |index| self.arg(index))
    }

    fn arg(&self, index: usize) -> Arg<'a> {
        let count = self.renewals.len();
        let key_index = index.saturating_sub(HEAD_LEN);
        let arg_index = key_index.saturating_sub(count);
        match index {
            0 => Arg::from(self.name),
            1 => Arg::from(self.script),
            2 => Arg::number(count as u64),
            _ if key_index < count => self.field(key_index, |renewal| renewal.key),
            _ if arg_index.is_multiple_of(2) => {
                self.field(arg_index / 2, |renewal| renewal.nonce.into())
            }
            _ => self.field(arg_index / 2, |renewal| renewal.time_to_live),
        }
    }

    fn field(&self, index: usize, get: impl FnOnce(&Renewal<'a>) -> Arg<'a>) -> Arg<'a> {
        self.renewals.get(index).map_or_else(|| Arg::from(""), get)
    }
}

/// A batch of renewals in progress.
#[derive(Clone, Debug)]
pub struct Conversation<'a> {
    renewals: &'a [Renewal<'a>],
    sent_source: bool,
}

/// The caller's next action in a [`Conversation`].
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every step")]
pub enum Step<'a, 'v> {
    /// Send this command, and pass the reply to [`Conversation::next`].
    Send(Command<'a>),
    /// The batch has finished. A [`DialectError`] applies to every lock in it.
    Done(Result<Answers<'a, 'v>, DialectError>),
}

impl<'a> Conversation<'a> {
    /// Processes the server's reply to the last command, and returns the next step.
    #[must_use]
    pub fn next<'v>(&mut self, answer: Answer<'v>) -> Step<'a, 'v> {
        let renewals = self.renewals;
        let letters = match answer {
            Answer::Text(letters) if letters.len() == renewals.len() => letters,
            Answer::Error(line) => match self.refused(ErrorReply::read(line)) {
                Some(step) => return step,
                None => &[],
            },
            Answer::Text(_) | Answer::Other => {
                return Step::Done(Err(DialectError::Garbled));
            }
        };
        Step::Done(Ok(Answers { renewals, letters }))
    }

    /// Handles an error reply. Returns `None` if each renewal must be sent separately.
    fn refused<'v>(&mut self, error: ErrorReply) -> Option<Step<'a, 'v>> {
        if error.is_no_script() && !self.sent_source {
            self.sent_source = true;
            let script = Script::RENEW_MANY.source;
            return Some(Step::Send(Command { name: "EVAL", script, renewals: self.renewals }));
        }
        // A permanent refusal may be due to a single key that this user may not access.
        if matches!(error.failure(), Failure::Refused { permanent: true, .. }) {
            return None;
        }
        Some(Step::Done(Err(DialectError::Answered(error))))
    }
}

/// The results of a batch of renewals.
#[derive(Clone, Copy, Debug)]
pub struct Answers<'a, 'v> {
    renewals: &'a [Renewal<'a>],
    /// One letter for each renewal: `k` if kept, `g` if gone, `f` if it failed. It is empty if the
    /// whole batch was refused.
    letters: &'v [u8],
}

impl Answers<'_, '_> {
    /// Returns the result of the renewal at `index`. `None` means that it was not executed: send it
    /// alone with [`start`](super::start) to get the reason.
    ///
    /// # Errors
    ///
    /// [`DialectError::Garbled`] if the reply is malformed.
    pub fn get(&self, index: usize) -> Result<Option<Reply>, DialectError> {
        let Some(renewal) = self.renewals.get(index) else { return Err(DialectError::Garbled) };
        match self.letters.get(index) {
            Some(b'k') => Ok(Some(Reply::Renewed { term: renewal.term })),
            Some(b'g') => Ok(Some(Reply::Gone)),
            Some(b'f') | None => Ok(None),
            Some(_) => Err(DialectError::Garbled),
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{string::String, vec, vec::Vec};

    use super::*;
    use crate::redis::resp;

    const TTL: Duration = Duration::from_micros(30_000_999);
    const NONCES: [Nonce; 3] = [
        Nonce::from_bytes([0xaa; 16]),
        Nonce::from_bytes([0xbb; 16]),
        Nonce::from_bytes([0xcc; 16]),
    ];

    fn three() -> [Renewal<'static>; 3] {
        let [a, b, c] = NONCES;
        [(&b"a"[..], a), (b"b", b), (b"c", c)]
            .map(|(lock, nonce)| Renewal::new(lock, nonce, TTL).unwrap())
    }

    fn args(command: Command<'_>) -> Vec<String> {
        let args = command.args();
        assert_eq!(args.len(), args.clone().count());
        args.map(|arg| String::from_utf8(arg.as_bytes().to_vec()).unwrap()).collect()
    }

    fn read(text: &str) -> Result<Vec<Result<Option<Reply>, DialectError>>, DialectError> {
        let three = three();
        let (mut conversation, _) = renew_many(&three);
        match conversation.next(Answer::Text(text.as_bytes())) {
            Step::Done(answers) => {
                answers.map(|answers| (0..3).map(|at| answers.get(at)).collect())
            }
            Step::Send(_) => panic!("not done"),
        }
    }

    #[test]
    fn many_locks_are_one_command() {
        let three = three();
        let (mut conversation, command) = renew_many(&three);
        let [a, b, c] = ["aa", "bb", "cc"].map(|byte| byte.repeat(16));
        let rest = ["3", "a", "b", "c", &a, "30000", &b, "30000", &c, "30000"];
        let first = args(command);
        assert_eq!(first[..2], ["EVALSHA", Script::RENEW_MANY.sha1]);
        assert_eq!(first[2..], rest);
        let mut buffer = [0; 1_000];
        assert!(
            resp::encode(command.args(), &mut buffer).unwrap().starts_with(b"*12\r\n$7\r\nEVALSHA")
        );

        let no_script = Answer::Error(b"NOSCRIPT No matching script.");
        let Step::Send(command) = conversation.next(no_script) else { panic!("no second try") };
        let second = args(command);
        assert_eq!(second[..2], ["EVAL", Script::RENEW_MANY.source]);
        assert_eq!(second[2..], rest);
        let Step::Done(Err(error)) = conversation.next(no_script) else { panic!("a third try") };
        assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
    }

    #[test]
    fn each_lock_has_its_own_answer() {
        let renewed = Reply::Renewed { term: Duration::from_secs(30) };
        assert_eq!(read("kgf"), Ok(vec![Ok(Some(renewed)), Ok(Some(Reply::Gone)), Ok(None)]));
        assert_eq!(read("k?k").unwrap()[1], Err(DialectError::Garbled));
        assert_eq!(read("k?k").unwrap()[2], Ok(Some(renewed)));
        for text in ["", "kk", "kkkk", "renewed"] {
            assert_eq!(read(text), Err(DialectError::Garbled), "{text}");
        }
    }

    #[test]
    fn permanent_refusal_falls_back_to_single_renewals() {
        let three = three();
        let refused = |line: &'static [u8]| match renew_many(&three).0.next(Answer::Error(line)) {
            Step::Done(answers) => {
                answers.map(|answers| (0..3).map(|at| answers.get(at)).collect())
            }
            Step::Send(_) => panic!("not done"),
        };
        assert_eq!(
            refused(b"NOPERM no permissions to access one of the keys"),
            Ok(vec![Ok(None); 3])
        );
        let later: Result<Vec<_>, _> = refused(b"LOADING Redis is loading the dataset in memory");
        assert_eq!(
            later.unwrap_err().failure(),
            Failure::Refused { permanent: false, retry_after: None }
        );
        let unrecognised: Result<Vec<_>, _> = refused(b"ERR something new");
        assert_eq!(unrecognised.unwrap_err().failure(), Failure::Unknown);
    }

    #[test]
    fn invalid_renewal_is_rejected() {
        let refused = |lock, term| Renewal::new(lock, NONCES[0], term).unwrap_err();
        assert_eq!(refused(b"__tenure:1:token", TTL), DialectError::ReservedName);
        assert_eq!(refused(b"a", Duration::from_micros(999)), DialectError::TermTooShort);
    }

    #[test]
    fn batch_is_limited_in_size() {
        let many = vec![three()[0]; MOST + 1];
        let (mut conversation, command) = renew_many(&many);
        assert_eq!(command.args().len(), 3 + 3 * MOST);
        let kept = [b'k'; MOST];
        let Step::Done(Ok(answers)) = conversation.next(Answer::Text(&kept)) else { panic!() };
        assert!(answers.get(MOST - 1).is_ok());
        assert_eq!(answers.get(MOST), Err(DialectError::Garbled));
    }
}
