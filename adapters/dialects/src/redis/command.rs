use core::fmt;

use tenure_core::Nonce;

use super::Script;

/// The most keys and arguments of a script.
const MOST: usize = 8;

/// A Redis command: an array of byte strings, starting with the command's name.
#[derive(Clone)]
pub struct Command<'a> {
    verb: Verb,
    /// The script's keys, and its arguments.
    rest: [Arg<'a>; MOST],
    len: usize,
}

/// What comes before them, the number of keys among it.
#[derive(Clone, Copy)]
enum Verb {
    /// Runs a script that the server has; otherwise it answers `NOSCRIPT`.
    Run {
        script: Script,
        keys: u8,
    },
    /// Hands the script over and runs it.
    LoadAndRun {
        script: Script,
        keys: u8,
    },
    Subscribe,
}

impl<'a> Command<'a> {
    /// The greatest length of [`args`](Self::args).
    pub(super) const MOST_ARGS: usize = MOST + 3;

    /// Returns the command's name, followed by its arguments.
    pub fn args(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        let count = |keys| match keys {
            1 => "1",
            2 => "2",
            _ => "3",
        };
        let (head, size) = match self.verb {
            Verb::Run { script, keys } => (["EVALSHA", script.sha1, count(keys)], 3),
            Verb::LoadAndRun { script, keys } => (["EVAL", script.source, count(keys)], 3),
            Verb::Subscribe => (["SUBSCRIBE", "", ""], 1),
        };
        (0..self.len.saturating_add(size)).map(move |at| {
            let word = match at.checked_sub(size) {
                Some(at) => self.rest.get(at).map(Arg::as_bytes),
                None => head.get(at).map(|word| word.as_bytes()),
            };
            word.unwrap_or_default()
        })
    }

    pub(super) fn run<const K: usize, const A: usize>(
        script: Script,
        keys: [Arg<'a>; K],
        args: [Arg<'a>; A],
    ) -> Self {
        const { assert!(0 < K && K <= 3 && K + A <= MOST, "no script takes more") };
        Self::of_words(script, &keys, &args)
    }

    /// The body of [`run`](Self::run), compiled once for all its sizes.
    #[inline(never)]
    fn of_words(script: Script, keys: &[Arg<'a>], args: &[Arg<'a>]) -> Self {
        let mut rest = [Arg::given(b""); MOST];
        rest.iter_mut().zip(keys.iter().chain(args)).for_each(|(place, word)| *place = *word);
        let verb = Verb::Run { script, keys: u8::try_from(keys.len()).unwrap_or(0) };
        Self { verb, rest, len: keys.len().saturating_add(args.len()) }
    }

    pub(super) const fn subscribe(channel: &'static str) -> Self {
        let mut rest = [Arg::given(b""); MOST];
        rest[0] = Arg::given(channel.as_bytes());
        Self { verb: Verb::Subscribe, rest, len: 1 }
    }

    /// Returns whether it runs the script with this hash.
    pub(super) fn runs(&self, sha1: &str) -> bool {
        match self.verb {
            Verb::Run { script, .. } | Verb::LoadAndRun { script, .. } => script.sha1 == sha1,
            Verb::Subscribe => false,
        }
    }

    pub(super) fn keys(&self) -> &[Arg<'a>] {
        self.rest.get(..self.key_count()).unwrap_or_default()
    }

    pub(super) fn keys_mut(&mut self) -> &mut [Arg<'a>] {
        let count = self.key_count();
        self.rest.get_mut(..count).unwrap_or_default()
    }

    /// Sets an argument after the keys, counted from 0. Missing ones before it are empty.
    pub(super) fn set_arg(&mut self, index: usize, word: Arg<'a>) {
        let index = index.saturating_add(self.key_count());
        if let Some(place) = self.rest.get_mut(index) {
            (*place, self.len) = (word, self.len.max(index.saturating_add(1)));
        }
    }

    fn key_count(&self) -> usize {
        match self.verb {
            Verb::Run { keys, .. } | Verb::LoadAndRun { keys, .. } => keys.into(),
            Verb::Subscribe => 0,
        }
    }

    /// Makes it send the script's text instead of its hash.
    pub(super) const fn include_script(&mut self) {
        if let Verb::Run { script, keys } = self.verb {
            self.verb = Verb::LoadAndRun { script, keys };
        }
    }

    /// The same with the script's text, if it runs one.
    pub(super) fn with_script(&self) -> Option<Self> {
        let Verb::Run { script, keys } = self.verb else { return None };
        Some(Self { verb: Verb::LoadAndRun { script, keys }, ..self.clone() })
    }
}

/// Shows only the name and the number of arguments, because arguments may contain user data.
impl fmt::Debug for Command<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.args().next().unwrap_or_default();
        write!(f, "Command({}, {} words)", name.escape_ascii(), self.args().len())
    }
}

/// One argument of a command.
#[derive(Clone, Copy)]
pub struct Arg<'a>(Kind<'a>);

#[derive(Clone, Copy)]
enum Kind<'a> {
    Given(&'a [u8]),
    Made(Made),
}

/// A nonce in hexadecimal is the longest that is made here.
#[derive(Clone, Copy)]
struct Made {
    bytes: [u8; 32],
    len: u8,
}

impl<'a> Arg<'a> {
    /// Returns the argument's bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            Kind::Given(bytes) => bytes,
            Kind::Made(Made { bytes, len }) => bytes.get(..usize::from(*len)).unwrap_or_default(),
        }
    }

    /// Of at most 32 bytes together; what is longer is cut off. The words that are made here are made by hand, since
    /// the formatter would take longer than all the rest of a command.
    pub(super) fn joined(parts: &[&[u8]]) -> Self {
        let (mut bytes, mut len) = ([0; 32], 0_u8);
        for part in parts {
            let room = bytes.get_mut(usize::from(len)..).unwrap_or_default();
            debug_assert!(part.len() <= room.len(), "longer than 32 bytes");
            for (place, byte) in room.iter_mut().zip(*part) {
                (*place, len) = (*byte, len.saturating_add(1));
            }
        }
        Self(Kind::Made(Made { bytes, len }))
    }

    pub(super) fn hex<const N: usize>(number: [u8; N]) -> Self {
        const { assert!(N <= 16, "no word is longer") };
        let mut bytes = [0; 32];
        for ([high, low], byte) in bytes.as_chunks_mut().0.iter_mut().zip(number) {
            (*high, *low) = (hex_digit(byte >> 4), hex_digit(byte & 0xf));
        }
        Self(Kind::Made(Made { bytes, len: u8::try_from(N.saturating_mul(2)).unwrap_or(0) }))
    }

    pub(super) const fn given(bytes: &'a [u8]) -> Self {
        Self(Kind::Given(bytes))
    }

    pub(super) fn number(mut number: u64) -> Self {
        let len = number.checked_ilog10().unwrap_or(0).saturating_add(1);
        let mut bytes = [0; 32];
        for place in bytes.iter_mut().take(len as usize).rev() {
            *place = b'0' | u8::try_from(number % 10).unwrap_or(0);
            number /= 10;
        }
        Self(Kind::Made(Made { bytes, len: u8::try_from(len).unwrap_or(0) }))
    }
}

impl AsRef<[u8]> for Arg<'_> {
    fn as_ref(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl fmt::Debug for Arg<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Arg(\"{}\")", self.as_bytes().escape_ascii())
    }
}

impl From<&'static str> for Arg<'_> {
    fn from(text: &'static str) -> Self {
        Self::given(text.as_bytes())
    }
}

impl From<Nonce> for Arg<'_> {
    /// Formats the nonce as its `Display` implementation does.
    fn from(nonce: Nonce) -> Self {
        Self::hex(nonce.to_bytes())
    }
}

const fn hex_digit(nibble: u8) -> u8 {
    let first = if nibble < 10 { b'0' } else { b'a'.wrapping_sub(10) };
    first.wrapping_add(nibble)
}
