use redis::Cmd;
use tenure_dialects::redis::{Command, DialectError, Namespace};
use tenure_store::ConnectError;

/// The options `prefix` and `tokens`: an owned [`Namespace`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeyOptions {
    prefix: String,
    /// `None` if the URL does not say.
    tokens: Option<Tokens>,
    quorum: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tokens {
    Clock,
    Counter,
}

impl KeyOptions {
    pub(crate) fn new(prefix: String, tokens: Option<Tokens>) -> Result<Self, ConnectError> {
        Namespace::new(prefix.as_bytes()).map_err(|error| {
            ConnectError::Invalid(format!("the URL option `prefix` is invalid: {error}"))
        })?;
        Ok(Self { prefix, tokens, quorum: false })
    }

    pub(crate) fn for_quorum(self) -> Self {
        Self { quorum: true, ..self }
    }

    pub(crate) fn prefix(&self) -> &str {
        &self.prefix
    }

    pub(crate) const fn tokens(&self) -> Option<Tokens> {
        self.tokens
    }

    pub(crate) const fn has_clock_tokens(&self) -> bool {
        !matches!(self.tokens, Some(Tokens::Counter))
    }

    /// Adds the prefix to the description of a database or cluster.
    pub(crate) fn scope(&self, place: String) -> String {
        if self.prefix.is_empty() { place } else { format!("prefix {:?} in {place}", self.prefix) }
    }

    /// Returns the options as a namespace. This cannot fail, because `new` has checked the prefix.
    pub(crate) fn namespace(&self) -> Result<Namespace<'_>, DialectError> {
        let namespace =
            Namespace::new(self.prefix.as_bytes()).map_err(|_| DialectError::ReservedName)?;
        let namespace = namespace.with_clock_tokens(self.has_clock_tokens());
        Ok(if self.quorum { namespace.for_quorum() } else { namespace })
    }

    /// Applies the options to `command`, and converts it for the client library.
    pub(crate) fn pack(&self, command: &Command<'_>) -> Result<Cmd, DialectError> {
        if self.prefix.is_empty() && self.has_clock_tokens() {
            return Ok(packed(command.args()));
        }
        let namespace = self.namespace()?;
        let mut buffer = vec![0; namespace.buffer_len(command)];
        let command = namespace.apply(command, &mut buffer).ok_or(DialectError::Unsupported)?;
        Ok(packed(command.args()))
    }
}

/// Converts a command for the client library.
pub(crate) fn packed(args: impl ExactSizeIterator<Item: AsRef<[u8]>>) -> Cmd {
    /// Few arguments are longer than a nonce.
    const ARG_LEN: usize = 32;
    let mut packed = Cmd::with_capacity(args.len(), args.len() * ARG_LEN);
    for arg in args {
        packed.arg(arg.as_ref());
    }
    packed
}
