//! Formats text into a buffer of the caller.

use core::fmt;

/// A writer over the part of the buffer that is still free. Text that does not fit is cut off, and
/// the write then fails.
pub(crate) struct Text<'t>(pub(crate) &'t mut [u8]);

impl fmt::Write for Text<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let fits = text.len().min(self.0.len());
        let (place, rest) = core::mem::take(&mut self.0).split_at_mut(fits);
        place.copy_from_slice(text.as_bytes().split_at(fits).0);
        self.0 = rest;
        if fits == text.len() { Ok(()) } else { Err(fmt::Error) }
    }
}
