//! Finds out whose tables a database has, without SQLite and without a lock.
//!
//! The first page is the root of the schema. Its format is at <https://sqlite.org/fileformat2.html>.

use std::{fs::File, io, ops::Range, os::unix::fs::FileExt as _, path::Path};

const MAGIC: &[u8] = b"SQLite format 3\0";
const LARGEST_PAGE: usize = 65_536;

const PAGE_TYPE: usize = 100;
const LEAF: u8 = 13;
const CELL_COUNT: usize = 103;
const CELL_OFFSETS: usize = 108;

/// How the schema's rows for Tenure's table and for SQLite's own tables begin: type, name and table.
const ACCEPTED_ROWS: [&[u8]; 2] = [b"tabletenure_recordstenure_records", b"tablesqlite_"];

const LOG_HEADER: usize = 32;
const LOG_PAGE_SIZE: usize = 8;
const LOG_SALT: Range<usize> = 16..24;
const FRAME_HEADER: usize = 24;
const FRAME_SALT: Range<usize> = 8..16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Contents {
    /// The file is encrypted, or something else.
    NoDatabase,
    OtherTables,
    NoOtherTables,
}

/// Examines the first page in `database`, and its newer versions in the write-ahead `log`.
pub(super) fn contents(database: &File, log: &Path) -> io::Result<Contents> {
    // The log comes first, because a checkpoint moves its pages into the database. SQLite does not
    // lock the log, so closing it does no harm.
    let logged = match File::open(log) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        log => latest_in_log(&log?)?,
    };
    match logged {
        Some(page) if has_other_tables(&page) => Ok(Contents::OtherTables),
        Some(_) | None => Ok(contents_of(&read(database, 0, LARGEST_PAGE)?)),
    }
}

fn contents_of(page: &[u8]) -> Contents {
    if page.is_empty() {
        Contents::NoOtherTables
    } else if !page.starts_with(MAGIC) {
        Contents::NoDatabase
    } else if has_other_tables(page) {
        Contents::OtherTables
    } else {
        Contents::NoOtherTables
    }
}

/// Returns the last version of the first page in the log that has been written completely.
fn latest_in_log(log: &File) -> io::Result<Option<Vec<u8>>> {
    let header = read(log, 0, LOG_HEADER)?;
    let (Some(page_size), Some(salt)) = (number::<4>(&header, LOG_PAGE_SIZE), header.get(LOG_SALT))
    else {
        return Ok(None);
    };
    let page_size = page_size.min(LARGEST_PAGE);

    // Frames with another salt are left over from before a checkpoint. The first page is never the
    // last frame of a change to the tables, so the next frame shows that its write has ended.
    let mut complete = None;
    let mut previous = None;
    for start in (LOG_HEADER..).step_by(FRAME_HEADER + page_size) {
        let frame = read(log, start, FRAME_HEADER)?;
        if frame.get(FRAME_SALT) != Some(salt) {
            break;
        }
        complete = previous.or(complete);
        previous = (number::<4>(&frame, 0) == Some(1)).then_some(start + FRAME_HEADER);
    }

    // After a checkpoint, another page may have taken its place.
    let page = complete.map(|start| read(log, start, page_size)).transpose()?;
    Ok(page.filter(|page| page.starts_with(MAGIC)))
}

/// Returns whether the schema has any row that is not known to be accepted.
fn has_other_tables(page: &[u8]) -> bool {
    let is_accepted = |index| {
        row(page, index).is_some_and(|row| ACCEPTED_ROWS.iter().any(|start| row.starts_with(start)))
    };
    let is_leaf = page.get(PAGE_TYPE) == Some(&LEAF);
    let rows = number::<2>(page, CELL_COUNT);
    !(is_leaf && rows.is_some_and(|rows| (0..rows).all(is_accepted)))
}

/// Returns the page from the first column of a row on.
fn row(page: &[u8], index: usize) -> Option<&[u8]> {
    let cell = page.get(number::<2>(page, CELL_OFFSETS + 2 * index)?..)?;
    // A cell has its size, its row ID, and a record that begins with the size of its header.
    let record = skip_varint(skip_varint(cell)?)?;
    record.get(usize::from(*record.first()?)..)
}

fn skip_varint(bytes: &[u8]) -> Option<&[u8]> {
    let last = bytes.iter().position(|byte| *byte < 0x80)?;
    bytes.get(last + 1..)
}

/// Reads a big-endian number of `SIZE` bytes.
fn number<const SIZE: usize>(bytes: &[u8], start: usize) -> Option<usize> {
    let digits = bytes.get(start..start + SIZE)?;
    Some(digits.iter().fold(0, |number, digit| (number << 8) | usize::from(*digit)))
}

/// Reads `length` bytes, or fewer at the end of the file.
fn read(file: &File, start: usize, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; length];
    let count = file.read_at(&mut bytes, start as u64)?;
    bytes.truncate(count);
    Ok(bytes)
}
