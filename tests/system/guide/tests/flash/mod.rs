//! Runs the recipe of `docs/guide/fence-in-flash.md` on a simulated flash.
//!
//! The recipe supplies `admit`, which keeps a fence in the two address ranges `COPIES`. The tests
//! number the lock's successive holders from 1, and a later holder has a higher token.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod chip;

use embedded_storage_async::nor_flash::NorFlashErrorKind;
use futures_lite::future::block_on;

use self::chip::Chip;

include!(concat!(env!("OUT_DIR"), "/storing_the_fence.rs"));

/// Returns the token of `holder`. The tokens are large, so that their records have the greatest
/// length.
fn token(holder: u64) -> Token {
    Token::new(Token::MAX.get() - 10_000 + holder).unwrap()
}

/// Presents the token of `holder` to the fence, which stores it if it is admitted.
fn offer(chip: &mut Chip, holder: u64) -> Result<(), Refused<NorFlashErrorKind>> {
    block_on(admit(chip, token(holder)))
}

/// Returns whether the fence would reject `holder`. It leaves `chip` unchanged.
fn is_stale(chip: &Chip, holder: u64) -> bool {
    matches!(offer(&mut chip.clone(), holder), Err(Refused::Stale(_)))
}

/// Returns a chip whose fence has admitted the holders 1 to `holders`.
fn chip_after_holders(holders: u64) -> Chip {
    let mut chip = Chip::erased();
    (1..=holders).for_each(|holder| offer(&mut chip, holder).unwrap());
    chip
}

#[test]
fn a_power_cut_at_any_byte_never_lowers_the_fence() {
    // Enough holders to fill both copies, so that pages are erased too.
    const HOLDERS: u64 = 98;

    let mut before = Chip::erased();
    for holder in 1..=HOLDERS {
        // `power` is the byte at which the power fails. It rises until the write completes.
        for power in 0.. {
            let mut chip = Chip { bytes_until_power_cut: power, ..before.clone() };
            let is_admitted = offer(&mut chip, holder).is_ok();
            chip.bytes_until_power_cut = usize::MAX;

            // After a cut, the fence is no lower than before, and a retry succeeds.
            if !is_admitted {
                assert!(holder == 1 || is_stale(&chip, holder - 2), "{holder}, byte {power}");
                assert_eq!(offer(&mut chip, holder), Ok(()), "{holder}, byte {power}");
            }

            // The token is now stored, so the previous holder is rejected.
            assert!(is_stale(&chip, holder - 1), "{holder}, byte {power}");
            if is_admitted {
                before = chip;
                break;
            }
        }
    }

    // A copy erases a page only when its records have wrapped around.
    assert!(before.erases.iter().sum::<usize>() >= 4, "the records never wrapped around");
}

#[test]
fn a_damaged_byte_never_admits_a_former_holder() {
    let intact = chip_after_holders(100);
    for at in 0..intact.bytes.len() {
        let mut chip = intact.clone();
        chip.bytes[at] ^= 1 << (at % 8);
        assert!(offer(&mut chip, 99).is_err(), "byte {at}");
    }
}

#[test]
fn any_failed_read_refuses_the_command() {
    for good_reads in 0.. {
        let mut chip = Chip { good_reads: Some(good_reads), ..chip_after_holders(3) };
        let outcome = offer(&mut chip, 4);
        // The test ends once `admit` needs no more reads than are allowed to succeed.
        let no_read_failed = chip.good_reads.is_some();
        if no_read_failed {
            assert_eq!(outcome, Ok(()));
            return;
        }
        assert!(matches!(outcome, Err(Refused::Flash(_))), "read {good_reads}: {outcome:?}");
    }
}

#[test]
fn a_record_that_cannot_be_decoded_refuses_the_command() {
    for range in COPIES {
        let mut chip = chip_after_holders(3);
        // Store a record that has a valid checksum, but is not a fence.
        let mut map = MapStorage::new(&mut chip, MapConfig::new(range), Cache::new_uncached());
        block_on(map.store_item(&mut [0; 32], &KEY, &7_u8)).unwrap();
        assert!(matches!(offer(&mut chip, 4), Err(Refused::Encoding)));
    }
}

#[test]
fn only_a_new_token_wears_the_flash() {
    const HOLDERS_PER_ERASE: usize = 90;

    // With no power left, any further write or erase would fail.
    let mut chip = Chip { bytes_until_power_cut: 0, ..chip_after_holders(1_000) };
    assert!(
        chip.erases.iter().all(|&erases| erases <= 1_000 / HOLDERS_PER_ERASE),
        "{:?}",
        chip.erases
    );

    // Neither the current token nor a stale one needs a write.
    assert_eq!(offer(&mut chip, 1_000), Ok(()));
    assert!(is_stale(&chip, 999));
}

#[test]
fn a_write_that_either_copy_ignores_refuses_the_command() {
    for protected in COPIES {
        let mut chip = Chip { protected, ..chip_after_holders(3) };
        assert_eq!(offer(&mut chip, 4), Err(Refused::NotStored));
        assert_eq!(offer(&mut chip, 4), Err(Refused::NotStored), "a retry");
    }
}
