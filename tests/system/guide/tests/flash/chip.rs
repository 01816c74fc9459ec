//! A simulated NOR flash that can lose power at any byte.

use std::ops::Range;

use embedded_storage_async::nor_flash::{ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};

#[derive(Clone)]
pub(super) struct Chip {
    pub(super) bytes: Vec<u8>,
    /// How many more bytes can be written or erased before the power fails.
    pub(super) bytes_until_power_cut: usize,
    /// How many reads succeed before a single one fails. That failure resets this to `None`.
    pub(super) good_reads: Option<usize>,
    /// How often each of the 16 pages has been erased.
    pub(super) erases: [usize; 16],
    /// Writes and erases of these bytes succeed, and change nothing.
    pub(super) protected: Range<u32>,
}

impl Chip {
    pub(super) fn erased() -> Self {
        let bytes = vec![0xff; 16 * Self::ERASE_SIZE];
        Self {
            bytes,
            bytes_until_power_cut: usize::MAX,
            good_reads: None,
            erases: [0; 16],
            protected: 0..0,
        }
    }

    /// Sets the byte at the offset `at`. If the power fails there, only half of the byte changes.
    fn set(&mut self, at: usize, value: u8) -> Result<(), NorFlashErrorKind> {
        if u32::try_from(at).is_ok_and(|at| self.protected.contains(&at)) {
            return Ok(());
        }
        if self.bytes_until_power_cut == 0 {
            self.bytes[at] = self.bytes[at] & 0xf0 | value & 0x0f;
            return Err(NorFlashErrorKind::Other);
        }
        self.bytes_until_power_cut -= 1;
        self.bytes[at] = value;
        Ok(())
    }
}

impl ErrorType for Chip {
    type Error = NorFlashErrorKind;
}

impl ReadNorFlash for Chip {
    const READ_SIZE: usize = 1;

    async fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        if let Some(left) = self.good_reads.take() {
            self.good_reads = Some(left.checked_sub(1).ok_or(NorFlashErrorKind::Other)?);
        }
        bytes.copy_from_slice(&self.bytes[offset as usize..][..bytes.len()]);
        Ok(())
    }

    fn capacity(&self) -> usize {
        self.bytes.len()
    }
}

impl NorFlash for Chip {
    const WRITE_SIZE: usize = 4;
    const ERASE_SIZE: usize = 256;

    async fn erase(&mut self, from: u32, to: u32) -> Result<(), Self::Error> {
        self.erases[from as usize / Self::ERASE_SIZE] += 1;
        (from..to).try_for_each(|at| self.set(at as usize, 0xff))
    }

    async fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        // A write to NOR flash can only clear bits.
        (offset as usize..).zip(bytes).try_for_each(|(at, new)| self.set(at, self.bytes[at] & new))
    }
}
