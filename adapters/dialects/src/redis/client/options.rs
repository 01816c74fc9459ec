use core::{fmt, marker::PhantomData};

use crate::redis::{InvalidPrefix, Namespace, settings::Settings};

/// The options of a connection. All clients of a lock must use the same database, prefix and kind of
/// tokens.
///
/// `T` holds the login and the prefix, as text or bytes, such as `&str` or `String`. `N` is the type of
/// the name of the [`Lock`](super::Lock) that gets the options. It is `T` until there is a
/// [`login`](Self::login), so that the compiler can infer `T` from the name.
#[must_use]
pub struct Options<T, N = T> {
    user: Option<T>,
    pub(super) password: Option<T>,
    pub(super) database: u32,
    prefix: Option<T>,
    pub(super) clock_tokens: bool,
    pub(super) allows_eviction: bool,
    name: PhantomData<fn() -> N>,
}

impl<T: AsRef<[u8]>> Options<T> {
    /// Returns the options of the address `redis://HOST`: no login, database 0 and no prefix.
    pub const fn new() -> Self {
        Self {
            user: None,
            password: None,
            database: 0,
            prefix: None,
            clock_tokens: true,
            allows_eviction: false,
            name: PhantomData,
        }
    }

    /// Sets the login. An empty `user` is `default`. If both are empty, there is no login.
    ///
    /// The result suits a lock whose name has any type.
    pub fn login<N>(self, user: T, password: T) -> Options<T, N> {
        Self { user: Some(user), password: Some(password), ..self }.for_name()
    }
}

impl<T: AsRef<[u8]>, N> Options<T, N> {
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

    /// Selects [clock tokens](Namespace#clock-tokens), which are the default.
    pub fn clock_tokens(self) -> Self {
        Self { clock_tokens: true, ..self }
    }

    /// Makes tokens count from 1, like `?tokens=counter` in an address. They go back if the server
    /// loses data.
    pub fn counter_tokens(self) -> Self {
        Self { clock_tokens: false, ..self }
    }

    /// Accepts a server that evicts held locks at its memory limit, like `?allow_eviction=true` in an
    /// address. A lock can then have two holders.
    ///
    /// Without it, acquires are refused on a server that has a `maxmemory-policy` of `volatile-*`, unless
    /// it shows that it has no memory limit. `allkeys-*` is refused in any case.
    pub fn allow_eviction(self) -> Self {
        Self { allows_eviction: true, ..self }
    }

    /// Returns the settings from which a self-check starts. For `tenure-lite`; not a stable API.
    #[doc(hidden)]
    pub fn settings(&self) -> Settings {
        Settings::default().allowing_eviction(self.allows_eviction)
    }

    /// Returns the same options for a name of another type.
    pub(super) fn for_name<M>(self) -> Options<T, M> {
        let Self { user, password, database, prefix, clock_tokens, allows_eviction, name: _ } =
            self;
        Options {
            user,
            password,
            database,
            prefix,
            clock_tokens,
            allows_eviction,
            name: PhantomData,
        }
    }

    /// Copies one text at a time, because a `T` can be large.
    pub(super) fn copy_from(&mut self, other: Options<&[u8]>, copy: impl Fn(&[u8]) -> T) {
        let Options { user, password, database, prefix, clock_tokens, allows_eviction, name: _ } =
            other;
        self.user = user.map(&copy);
        self.password = password.map(&copy);
        self.prefix = prefix.map(&copy);
        self.database = database;
        self.clock_tokens = clock_tokens;
        self.allows_eviction = allows_eviction;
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

// A derived one would require `N: Clone`.
impl<T: Clone, N> Clone for Options<T, N> {
    fn clone(&self) -> Self {
        let Self { user, password, prefix, .. } = self;
        Self { user: user.clone(), password: password.clone(), prefix: prefix.clone(), ..*self }
    }
}

impl<T: Copy, N> Copy for Options<T, N> {}

/// Omits the login.
impl<T: AsRef<[u8]>, N> fmt::Debug for Options<T, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("database", &self.database)
            .field("prefix", &format_args!("\"{}\"", self.namespace().prefix().escape_ascii()))
            .field("clock_tokens", &self.clock_tokens)
            .field("allows_eviction", &self.allows_eviction)
            .finish_non_exhaustive()
    }
}
