use core::{error, fmt};

use super::{
    Arg, Command, RESERVED, Script,
    layout::{COUNTER, beside, has_hash_tag, position},
    wake::{CHANNEL_INFIX, channel_owner},
};

/// The address options that change a client's commands: a key prefix, and the kind of tokens.
///
/// Start a request as usual, and pass each command through [`apply`](Self::apply) before sending it.
/// Replies are read as usual. The default value changes nothing.
///
/// # Prefix
///
/// Tenure's own keys and channels get the prefix in front, and a lock is the key
/// `PREFIX__tenure:1:lock:{tag}:NAME`. Neither a prefix nor a lock name may contain `__tenure:1:`, so
/// a key determines its prefix and name, and each lock has only one counter.
///
/// # Clock tokens
///
/// A token is the greater of the counter plus one and the server's time in microseconds, and the
/// counter is set to it. Tokens then keep increasing after the server loses data, if its clock is past
/// the last token. They can be [turned off](Self::with_clock_tokens), which keeps tokens small only if
/// every client of the database and the prefix does so. A quorum's tokens always count.
///
/// ```
/// use tenure_dialects::redis::{Namespace, Step, inspect};
///
/// let namespace = Namespace::new(b"shop:")?;
/// let (_, Step::Send(command)) = inspect(b"orders") else { panic!("nothing to send") };
/// let mut buffer = vec![0; namespace.buffer_len(&command)];
/// let command = namespace.apply(&command, &mut buffer).expect("the buffer is long enough");
/// assert_eq!(command.args().last(), Some(&b"shop:__tenure:1:lock:{a`ng}:orders"[..]));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Namespace<'p> {
    prefix: &'p [u8],
    counter_tokens: bool,
    quorum: bool,
}

/// Why a key prefix cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum InvalidPrefix {
    /// It contains [`RESERVED`].
    Reserved,
    /// It has a `{` that starts no hash tag, which would put a lock's keys in different hash slots.
    Brace,
}

/// The longest text that is inserted between the prefix and a name.
const INFIX_LEN: usize = 32;

impl<'p> Namespace<'p> {
    /// Creates a namespace whose keys and channels start with `prefix`. An empty prefix is none.
    ///
    /// # Errors
    ///
    /// [`InvalidPrefix`], which names the cause.
    pub fn new(prefix: &'p [u8]) -> Result<Self, InvalidPrefix> {
        if position(RESERVED.as_bytes(), prefix).is_some() {
            return Err(InvalidPrefix::Reserved);
        }
        if prefix.contains(&b'{') && !has_hash_tag(prefix) {
            return Err(InvalidPrefix::Brace);
        }
        Ok(Self::of_valid(prefix))
    }

    pub(super) const fn of_valid(prefix: &'p [u8]) -> Self {
        Self { prefix, counter_tokens: false, quorum: false }
    }

    /// Sets whether tokens are raised to the server's time. The default is `true`.
    #[must_use]
    pub const fn with_clock_tokens(self, clock_tokens: bool) -> Self {
        Self { counter_tokens: !clock_tokens, ..self }
    }

    /// Returns the namespace for a node of a [`quorum`](super::quorum). A quorum has its own
    /// counters, so under a prefix its keys are `rlock` and `rleader` instead of `lock` and `leader`.
    #[must_use]
    pub const fn for_quorum(self) -> Self {
        Self { quorum: true, ..self }
    }

    /// Returns the prefix. Put it before a queue client's channel to get the one to subscribe to.
    #[must_use]
    pub const fn prefix(&self) -> &'p [u8] {
        self.prefix
    }

    /// Returns the name of the lock whose key is `key`, such as the payload of a wake-up.
    #[must_use]
    pub fn lock_name<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        if self.prefix.is_empty() {
            return Some(key);
        }
        let (infix, name) = key
            .strip_prefix(self.prefix)?
            .split_at_checked(self.lock_infix(b"").as_bytes().len())?;
        (infix == self.lock_infix(name).as_bytes()).then_some(name)
    }

    /// Returns the parts that make up the key of the lock `name`.
    #[must_use]
    pub fn key_of<'a>(&self, name: &'a [u8]) -> [Arg<'a>; 3]
    where
        'p: 'a,
    {
        let infix = if self.prefix.is_empty() { Arg::from("") } else { self.lock_infix(name) };
        [Arg::borrowed(self.prefix), infix, Arg::borrowed(name)]
    }

    /// Returns the parts that make up the channel on which releases of the lock `name` are published,
    /// with its key as the payload. A semaphore's slots and queues, and a turnstile, use the channel of
    /// the name that they belong to.
    #[must_use]
    pub fn channel_of<'a>(&self, name: &'a [u8]) -> [&'a [u8]; 3]
    where
        'p: 'a,
    {
        [self.prefix, CHANNEL_INFIX.as_bytes(), channel_owner(name)]
    }

    /// Returns a buffer size that is enough to [`apply`](Self::apply) the namespace to `command`.
    /// It is 0 without a prefix.
    #[must_use]
    pub fn buffer_len(&self, command: &Command<'_>) -> usize {
        self.buffer_len_of(command.keys().iter().map(Arg::as_bytes))
    }

    /// Returns `command` as it must be sent. Its keys are written into `buffer`. Returns `None` if
    /// that is shorter than [`buffer_len`](Self::buffer_len) and does not suffice.
    ///
    /// The data key of a fenced [write](super::fence::write) or read belongs to the caller and is not
    /// changed. Neither is a fence key that does not start with [`RESERVED`].
    #[must_use]
    #[inline(never)] // Frees its stack before the command is encoded.
    pub fn apply<'a>(
        &self,
        command: &Command<'a>,
        mut buffer: &'a mut [u8],
    ) -> Option<Command<'a>> {
        let mut applied = command.clone();
        let runs = |sha1| command.runs(sha1);
        // Each script takes the word `counter` as its last argument, at a position of its own.
        if self.counter_tokens && runs(Script::ACQUIRE.sha1) {
            applied.set_arg(2, Arg::from("counter"));
        } else if self.counter_tokens && runs(Script::QUEUE.sha1) {
            applied.set_arg(4, Arg::from("counter"));
        } else if self.counter_tokens && runs(Script::SHARED.sha1) {
            applied.set_arg(3, Arg::from("counter"));
        }
        if self.prefix.is_empty() {
            return Some(applied);
        }

        let is_read = runs(Script::READ.sha1);
        let is_fence = is_read
            || [Script::INSTALL.sha1, Script::WRITE.sha1, Script::RESET.sha1].into_iter().any(runs);
        let has_no_lock = [
            Script::CENSUS.sha1,
            Script::FORM.sha1,
            Script::SEAT.sha1,
            Script::UNSEAT.sha1,
            Script::RESTART.sha1,
        ]
        .into_iter()
        .any(runs);
        for (index, arg) in applied.keys_mut().iter_mut().enumerate() {
            let key = arg.as_bytes();
            *arg = Arg::borrowed(match index {
                // A reader's note follows the fence, and the caller's data comes last.
                _ if is_fence && index > usize::from(is_read) => continue,
                _ if is_fence && !key.starts_with(RESERVED.as_bytes()) => continue,
                0 if !is_fence && !has_no_lock => self.lock_key(key, &mut buffer)?,
                _ => self.own_key(key, &mut buffer)?,
            });
        }
        Some(applied)
    }

    pub(super) fn buffer_len_of<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) -> usize {
        if self.prefix.is_empty() {
            return 0;
        }
        let added = self.prefix.len().saturating_add(INFIX_LEN);
        keys.fold(0, |len: usize, key| len.saturating_add(added).saturating_add(key.len()))
    }

    /// Writes the key of the lock `name` to the start of `buffer`. There must be a prefix.
    pub(super) fn lock_key<'a>(&self, name: &[u8], buffer: &mut &'a mut [u8]) -> Option<&'a [u8]> {
        write(buffer, [self.prefix, self.lock_infix(name).as_bytes(), name])
    }

    fn lock_infix(&self, name: &[u8]) -> Arg<'static> {
        beside(name, if self.quorum { "rlock" } else { "lock" }, ":")
    }

    pub(super) const fn has_clock_tokens(&self) -> bool {
        !self.counter_tokens
    }

    pub(super) fn own_key<'a>(&self, key: &[u8], buffer: &mut &'a mut [u8]) -> Option<&'a [u8]> {
        let parts: [&[u8]; 3] = match key.strip_prefix(b"__tenure:1:leader:") {
            Some(rest) if self.quorum => [self.prefix, b"__tenure:1:rleader:", rest],
            // All keys are in one slot, so a client that cannot tell that this is a cluster gets
            // locks too. It must use the same counter.
            _ if key.starts_with(COUNTER.as_bytes()) && has_hash_tag(self.prefix) => {
                [self.prefix, COUNTER.as_bytes(), b""]
            }
            _ => [self.prefix, key, b""],
        };
        write(buffer, parts)
    }
}

/// Joins `parts` at the start of `buffer`, and leaves the rest in `buffer`.
pub(super) fn write<'a>(buffer: &mut &'a mut [u8], parts: [&[u8]; 3]) -> Option<&'a [u8]> {
    let len = parts.iter().try_fold(0, |len: usize, part| len.checked_add(part.len()))?;
    let (joined, rest) = core::mem::take(buffer).split_at_mut_checked(len)?;
    *buffer = rest;
    for (to, from) in joined.iter_mut().zip(parts.into_iter().flatten()) {
        *to = *from;
    }
    Some(joined)
}

impl fmt::Display for InvalidPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reserved => "a key prefix must not contain \"__tenure:\"",
            Self::Brace => "a { in a key prefix must start a hash tag, as in {shop}:",
        })
    }
}

impl error::Error for InvalidPrefix {}

#[cfg(test)]
mod tests {
    use alloc::{string::String, vec, vec::Vec};
    use core::time::Duration;

    use tenure_core::{Nonce, RequestKind, Token};

    use super::*;
    use crate::redis::{DialectError, Layout, Step, fence, inspect, queue, quorum, slot, start};

    const NONCE: Nonce = Nonce::from_bytes([0xab; 16]);
    const HEX: &str = "abababababababababababababababab";
    const TTL: Duration = Duration::from_secs(30);
    const ACQUIRE: RequestKind = RequestKind::Acquire { nonce: NONCE, term: TTL, block: false };
    const RELEASE: RequestKind = RequestKind::Release { nonce: NONCE };
    const LOCK: &str = "shop:__tenure:1:lock:{a`ng}:orders";

    fn under(prefix: &str) -> Namespace<'_> {
        Namespace::new(prefix.as_bytes()).unwrap()
    }

    fn sent<R>(namespace: Namespace<'_>, step: Step<'_, R>) -> Vec<String> {
        let Step::Send(command) = step else { panic!("nothing to send") };
        let mut buffer = vec![0; namespace.buffer_len(&command)];
        let command = namespace.apply(&command, &mut buffer).unwrap();
        command.args().map(|arg| String::from_utf8(arg.to_vec()).unwrap()).collect()
    }

    #[test]
    fn keys_and_channels_get_the_prefix() {
        let plain = |request| sent(under("shop:"), start(Layout::Standalone, b"orders", request).1);
        assert_eq!(plain(ACQUIRE)[3..], [LOCK, "shop:__tenure:1:token", HEX, "30000"]);
        assert_eq!(plain(RELEASE)[3..], [LOCK, HEX]);
        assert_eq!(under("shop:").channel_of(b"orders").concat(), b"shop:__tenure:1:free:orders");
        assert_eq!(sent(under("shop:"), quorum::census().1)[3..], ["shop:__tenure:1:quorum"]);
        assert_eq!(under("shop:").lock_name(LOCK.as_bytes()), Some(&b"orders"[..]));
        assert_eq!(under("shop:").for_quorum().lock_name(LOCK.as_bytes()), None);
    }

    #[test]
    fn the_keys_of_the_caller_are_not_changed() {
        let write = |key| sent(under("shop:"), fence::write(key, Token::MIN, b"total", b"42").1);
        assert_eq!(write(b"__tenure:1:fence:x")[3..5], ["shop:__tenure:1:fence:x", "total"]);
        assert_eq!(write(b"own")[3..5], ["own", "total"]);
    }

    #[test]
    fn the_counter_argument_has_a_fixed_position() {
        let counter = Namespace::default().with_clock_tokens(false);
        let acquire = sent(counter, start(Layout::Standalone, b"orders", ACQUIRE).1);
        assert_eq!(acquire[3..], ["orders", "__tenure:1:token", HEX, "30000", "counter"]);
        let client = queue::Client::from_bytes([0; 8]);
        let release =
            sent(counter, queue::start(Layout::Standalone, b"a", b"q", client, RELEASE).1);
        assert_eq!(release[6..], ["release", HEX, "0000000000000000", "", "counter"]);
    }

    #[test]
    fn a_lock_and_its_counter_share_a_slot() {
        for prefix in ["shop:", "{shop}:", "}", "a}{b}{"] {
            for name in [&b"orders"[..], b"{a}b", b"{}", b"}{", b"a{b"] {
                let args = sent(under(prefix), start(Layout::Cluster, name, ACQUIRE).1);
                assert_eq!(slot(args[3].as_bytes()), slot(args[4].as_bytes()), "{args:?}");
            }
        }
        let counter = |layout| sent(under("{shop}:"), start(layout, b"a", ACQUIRE).1).remove(4);
        assert_eq!(counter(Layout::Cluster), counter(Layout::Standalone));
    }

    #[test]
    fn no_other_prefix_or_name_reaches_a_prefixed_lock() {
        let key = |prefix, name| sent(under(prefix), inspect(name).1).remove(3);
        assert_ne!(key("a", b"bc"), key("ab", b"c"));
        let (_, refused) = start(Layout::Standalone, LOCK.as_bytes(), ACQUIRE);
        assert!(matches!(refused, Step::Done(Err(DialectError::ReservedName))));
        assert_eq!(Namespace::new(b"shop:__tenure:1:lock:"), Err(InvalidPrefix::Reserved));
        for prefix in ["{", "a{b", "{}", "{}{a}"] {
            assert_eq!(Namespace::new(prefix.as_bytes()), Err(InvalidPrefix::Brace), "{prefix}");
        }
    }

    #[test]
    fn a_short_buffer_is_refused() {
        let (_, Step::Send(command)) = inspect(b"orders") else { panic!("nothing to send") };
        assert!(under("shop:").apply(&command, &mut [0; LOCK.len()]).is_some());
        assert!(under("shop:").apply(&command, &mut [0; LOCK.len() - 1]).is_none());
    }
}
