use core::fmt;

use crate::redis::{InvalidPrefix, Namespace};

/// The options of a connection. All clients of a lock must use the same database, prefix and kind of
/// tokens.
///
/// `T` holds text or bytes, such as `&str` or `String`.
#[derive(Clone, Copy)]
#[must_use]
pub struct Options<T> {
    user: Option<T>,
    pub(super) password: Option<T>,
    pub(super) database: u32,
    prefix: Option<T>,
    clock_tokens: bool,
}

impl<T: AsRef<[u8]>> Options<T> {
    /// Returns the options of the address `redis://HOST`: no login, database 0 and no prefix.
    pub const fn new() -> Self {
        Self { user: None, password: None, database: 0, prefix: None, clock_tokens: false }
    }

    /// Sets the login. An empty `user` is `default`. If both are empty, there is no login.
    pub fn login(self, user: T, password: T) -> Self {
        Self { user: Some(user), password: Some(password), ..self }
    }

    /// Sets the number of the database.
    pub fn database(self, database: u32) -> Self {
        Self { database, ..self }
    }

    /// Sets the [key prefix](Namespace#prefix), like `?prefix=` in an address.
    ///
    /// # Errors
    ///
    /// [`InvalidPrefix`], which names the cause.
    pub fn prefix(self, prefix: T) -> Result<Self, InvalidPrefix> {
        Namespace::new(prefix.as_ref())?;
        Ok(Self { prefix: Some(prefix), ..self })
    }

    /// Turns on [clock tokens](Namespace#clock-tokens), like `?tokens=clock` in an address.
    pub fn clock_tokens(self) -> Self {
        Self { clock_tokens: true, ..self }
    }

    /// Copies one text at a time, because a `T` can be large.
    pub(super) fn copy_from(&mut self, other: Options<&[u8]>, copy: impl Fn(&[u8]) -> T) {
        let Options { user, password, database, prefix, clock_tokens } = other;
        self.user = user.map(&copy);
        self.password = password.map(&copy);
        self.prefix = prefix.map(&copy);
        self.database = database;
        self.clock_tokens = clock_tokens;
    }

    /// Returns the user and the password.
    pub(super) fn credentials(&self) -> Option<(&[u8], &[u8])> {
        let user = self.user.as_ref().map(T::as_ref).unwrap_or_default();
        match (user, self.password.as_ref()?.as_ref()) {
            ([], []) => None,
            ([], password) => Some((b"default", password)),
            both => Some(both),
        }
    }

    /// Returns whether there is a login or a database. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub fn changes_the_connection(&self) -> bool {
        self.credentials().is_some() || self.database != 0
    }

    /// For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub fn namespace(&self) -> Namespace<'_> {
        let prefix = self.prefix.as_ref().map(T::as_ref).unwrap_or_default();
        Namespace::of_valid(prefix).with_clock_tokens(self.clock_tokens)
    }
}

impl<T: AsRef<[u8]>> Default for Options<T> {
    fn default() -> Self {
        Self::new()
    }
}

/// Omits the login.
impl<T: AsRef<[u8]>> fmt::Debug for Options<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("database", &self.database)
            .field("prefix", &format_args!("\"{}\"", self.namespace().prefix().escape_ascii()))
            .field("clock_tokens", &self.clock_tokens)
            .finish_non_exhaustive()
    }
}
