use core::{error, fmt, hash::Hash};

use heapless::index_map::FnvIndexMap;

use crate::{Fence, StaleToken, Token};

/// A fixed-capacity map of up to `N` [`Fence`]s, one per key. `N` must be a power of two.
///
/// A full map rejects new keys. It never evicts a key, because that would admit a stale holder.
/// Call [`remove`](Self::remove) only when no older holder of the key can still write.
#[derive(Debug)]
pub struct FenceMap<K: Eq + Hash, const N: usize> {
    fences: FnvIndexMap<K, Fence, N>,
}

impl<K: Eq + Hash, const N: usize> FenceMap<K, N> {
    /// Creates an empty map.
    #[must_use]
    pub const fn new() -> Self {
        Self { fences: FnvIndexMap::new() }
    }

    /// Returns the number of keys in the map.
    #[must_use]
    pub fn len(&self) -> usize {
        self.fences.len()
    }

    /// Returns `true` if the map has no keys.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.fences.is_empty()
    }

    /// Returns the highest token seen for `key`.
    #[must_use]
    pub fn highest(&self, key: &K) -> Option<Token> {
        self.fences.get(key)?.highest()
    }

    /// Restores the fence for `key` from the token that the resource stored. If the map has already
    /// seen a higher token, it keeps that one.
    ///
    /// # Errors
    ///
    /// Returns [`FenceMapError::Full`] if the key is new and the map is full.
    pub fn restore(&mut self, key: K, highest: Token) -> Result<(), FenceMapError> {
        match self.install(key, highest) {
            Ok(()) | Err(FenceMapError::Stale(_)) => Ok(()),
            Err(FenceMapError::Full) => Err(FenceMapError::Full),
        }
    }

    /// Calls [`Fence::install`] on the fence for `key`.
    ///
    /// # Errors
    ///
    /// Returns [`FenceMapError`] if the token is stale or a new key does not fit. The map is
    /// unchanged.
    pub fn install(&mut self, key: K, token: Token) -> Result<(), FenceMapError> {
        Ok(self.fence(key)?.install(token)?)
    }

    /// Calls [`Fence::admit`] on the fence for `key`.
    ///
    /// # Errors
    ///
    /// Returns [`FenceMapError`] if the token is stale or a new key does not fit. Do not apply the
    /// write.
    pub fn admit(&mut self, key: K, token: Token) -> Result<(), FenceMapError> {
        Ok(self.fence(key)?.admit(token)?)
    }

    /// Removes and returns the fence for `key`. This ends the protection against the key's older
    /// holders.
    pub fn remove(&mut self, key: &K) -> Option<Fence> {
        self.fences.swap_remove(key)
    }

    fn fence(&mut self, key: K) -> Result<&mut Fence, FenceMapError> {
        use heapless::index_map::Entry;
        match self.fences.entry(key) {
            Entry::Occupied(entry) => Ok(entry.into_mut()),
            Entry::Vacant(entry) => entry.insert(Fence::new()).map_err(|_| FenceMapError::Full),
        }
    }
}

impl<K: Eq + Hash, const N: usize> Default for FenceMap<K, N> {
    fn default() -> Self {
        Self::new()
    }
}

/// The error returned by [`FenceMap`] operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum FenceMapError {
    /// The fence has seen a newer holder's token.
    Stale(StaleToken),
    /// The key is new and the map is full.
    Full,
}

impl fmt::Display for FenceMapError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stale(stale) => stale.fmt(f),
            Self::Full => f.write_str("the fence map is full: increase its capacity"),
        }
    }
}

impl error::Error for FenceMapError {}

impl From<StaleToken> for FenceMapError {
    fn from(stale: StaleToken) -> Self {
        Self::Stale(stale)
    }
}
