use core::fmt;

use tenure_core::Nonce;

use super::Script;

/// The maximum number of keys and arguments of a script, taken together.
const MAX_PARAMS: usize = 8;

/// The longest generated argument. It fits a nonce in hexadecimal.
const MAX_INLINE_LEN: usize = 32;

/// A command that runs a script: an array of byte strings, starting with the command's name.
#[derive(Clone)]
pub struct Command<'a> {
    script: Script,
    /// Whether it is an `EVAL`, which sends the script's text. `EVALSHA` fails with `NOSCRIPT` unless
    /// the server has cached the script.
    includes_script: bool,
    key_count: u8,
    /// The script's keys, followed by its arguments.
    rest: [Arg<'a>; MAX_PARAMS],
    len: usize,
}

impl<'a> Command<'a> {
    /// The maximum length of [`args`](Self::args).
    pub(super) const MAX_ARGS: usize = MAX_PARAMS + 3;

    /// Returns the command's name, followed by its arguments.
    pub fn args(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        let count = match self.key_count {
            1 => "1",
            2 => "2",
            _ => "3",
        };
        let head = if self.includes_script {
            ["EVAL", self.script.source, count]
        } else {
            ["EVALSHA", self.script.sha1, count]
        };
        (0..self.len.saturating_add(head.len())).map(move |at| {
            let arg = match at.checked_sub(head.len()) {
                Some(at) => self.rest.get(at).map(Arg::as_bytes),
                None => head.get(at).map(|arg| arg.as_bytes()),
            };
            arg.unwrap_or_default()
        })
    }

    pub(super) fn run<const K: usize, const A: usize>(
        script: Script,
        keys: [Arg<'a>; K],
        args: [Arg<'a>; A],
    ) -> Self {
        const { assert!(0 < K && K <= 3 && K + A <= MAX_PARAMS, "too many keys or arguments") };
        Self::from_slices(script, &keys, &args)
    }

    /// The body of [`run`](Self::run), compiled once for all its sizes.
    #[inline(never)]
    fn from_slices(script: Script, keys: &[Arg<'a>], args: &[Arg<'a>]) -> Self {
        let mut rest = [Arg::borrowed(b""); MAX_PARAMS];
        // As a `for` loop, this compiles to `memmove`, which costs firmware 1.6 KiB of flash.
        rest.iter_mut().zip(keys.iter().chain(args)).for_each(|(slot, arg)| *slot = *arg);
        let key_count = u8::try_from(keys.len()).unwrap_or(0);
        let len = keys.len().saturating_add(args.len());
        Self { script, includes_script: false, key_count, rest, len }
    }

    /// Returns whether it runs the script with this hash.
    pub(super) fn runs(&self, sha1: &str) -> bool {
        self.script.sha1 == sha1
    }

    pub(super) fn keys(&self) -> &[Arg<'a>] {
        self.rest.get(..usize::from(self.key_count)).unwrap_or_default()
    }

    pub(super) fn keys_mut(&mut self) -> &mut [Arg<'a>] {
        self.rest.get_mut(..usize::from(self.key_count)).unwrap_or_default()
    }

    /// Sets an argument after the keys, counted from 0. Missing ones before it are empty.
    pub(super) fn set_arg(&mut self, index: usize, arg: Arg<'a>) {
        let index = index.saturating_add(self.key_count.into());
        if let Some(slot) = self.rest.get_mut(index) {
            *slot = arg;
            self.len = self.len.max(index.saturating_add(1));
        }
    }

    /// Makes the command send the script's text instead of its hash.
    pub(super) const fn include_script(&mut self) {
        self.includes_script = true;
    }

    /// Returns a copy that sends the script's text, or `None` if this is not an `EVALSHA`.
    pub(super) fn with_script(&self) -> Option<Self> {
        (!self.includes_script).then(|| Self { includes_script: true, ..self.clone() })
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
    Borrowed(&'a [u8]),
    Inline(Inline),
}

/// A generated argument, stored without allocation.
#[derive(Clone, Copy)]
struct Inline {
    bytes: [u8; MAX_INLINE_LEN],
    len: u8,
}

impl<'a> Arg<'a> {
    /// Returns the argument's bytes.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            Kind::Borrowed(bytes) => bytes,
            Kind::Inline(Inline { bytes, len }) => {
                bytes.get(..usize::from(*len)).unwrap_or_default()
            }
        }
    }

    /// Concatenates `parts`, and truncates the result to 32 bytes.
    ///
    /// This and the other constructors avoid `core::fmt`, which would take longer than all the rest
    /// of building a command.
    pub(super) fn joined(parts: &[&[u8]]) -> Self {
        let mut bytes = [0; MAX_INLINE_LEN];
        let mut len = 0_u8;
        for part in parts {
            let room = bytes.get_mut(usize::from(len)..).unwrap_or_default();
            debug_assert!(part.len() <= room.len(), "longer than 32 bytes");
            for (slot, byte) in room.iter_mut().zip(*part) {
                *slot = *byte;
                len = len.saturating_add(1);
            }
        }
        Self(Kind::Inline(Inline { bytes, len }))
    }

    pub(super) fn hex<const N: usize>(number: [u8; N]) -> Self {
        const { assert!(N <= 16, "too long for an inline argument") };
        let mut bytes = [0; MAX_INLINE_LEN];
        for ([high, low], byte) in bytes.as_chunks_mut().0.iter_mut().zip(number) {
            *high = hex_digit(byte >> 4);
            *low = hex_digit(byte & 0xf);
        }
        Self(Kind::Inline(Inline { bytes, len: u8::try_from(N.saturating_mul(2)).unwrap_or(0) }))
    }

    pub(super) const fn borrowed(bytes: &'a [u8]) -> Self {
        Self(Kind::Borrowed(bytes))
    }

    pub(super) fn number(mut number: u64) -> Self {
        let len = number.checked_ilog10().unwrap_or(0).saturating_add(1);
        let mut bytes = [0; MAX_INLINE_LEN];
        for digit in bytes.iter_mut().take(len as usize).rev() {
            *digit = b'0' | u8::try_from(number % 10).unwrap_or(0);
            number /= 10;
        }
        Self(Kind::Inline(Inline { bytes, len: u8::try_from(len).unwrap_or(0) }))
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
        Self::borrowed(text.as_bytes())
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
