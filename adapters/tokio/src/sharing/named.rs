use tenure_store::LockName;

use crate::lock::Lock;

/// A lock or its name, by which a [`MultiGuard`](crate::MultiGuard) finds a member.
pub trait Named {
    /// Returns the bytes of the name.
    fn name_bytes(&self) -> &[u8];
}

impl<T: Named + ?Sized> Named for &T {
    fn name_bytes(&self) -> &[u8] {
        (**self).name_bytes()
    }
}

impl Named for Lock {
    fn name_bytes(&self) -> &[u8] {
        self.name().as_bytes()
    }
}

impl Named for LockName {
    fn name_bytes(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl Named for str {
    fn name_bytes(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl Named for String {
    fn name_bytes(&self) -> &[u8] {
        self.as_bytes()
    }
}

impl Named for [u8] {
    fn name_bytes(&self) -> &[u8] {
        self
    }
}
