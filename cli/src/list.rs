//! `tenure list`. It prints as it reads, so its memory does not grow with the number of locks.

use std::{fmt::Write as _, os::unix::ffi::OsStrExt as _};

use tenure::{LockStatus, admin};

use crate::{
    args,
    duration::humanize,
    exit::Failure,
    holders::{Holder, Holders},
    output::{json_line, say, visible, write},
    secrets,
    store::{self, Address},
    timestamp,
};

/// How many locks are sorted and aligned together.
const BATCH: usize = 1_000;
/// A longer cell does not widen its column.
const MAX_WIDTH: usize = 48;

const HEADINGS: [&str; 8] = ["NAME", "MODE", "TOKEN", "HOST", "PID", "HELD", "EXPIRES", "LABEL"];

type Row = [String; HEADINGS.len()];

/// Lists the held locks.
pub(crate) async fn main(args: args::List) -> Result<u8, Failure> {
    let prefix = args.prefix.unwrap_or_default();
    secrets::check_name(&prefix)?;
    let address = Address::of(args.store)?;
    let store = address.open_existing().await?;
    store::warnings::show(&*store, &address, args.json);

    let mut listing = admin::list(&*store, prefix.as_bytes());
    let mut batch = Vec::new();
    let mut table = Table::default();
    let mut found_any = false;
    loop {
        let page = listing.next_page().await?;
        tracing::debug!(locks = page.as_ref().map(Vec::len), "read a page");
        let finished = page.is_none();
        batch.extend(page.into_iter().flatten());
        if !batch.is_empty() && (finished || batch.len() >= BATCH) {
            found_any = true;
            batch.sort_by(|a, b| a.name.cmp(&b.name));
            batch.dedup_by(|a, b| a.name == b.name);
            let locks = batch.drain(..);
            let text =
                if args.json { objects(locks, &address.to_string()) } else { table.rows(locks) };
            if !write(text.as_bytes())? {
                return Ok(0);
            }
        }
        if finished {
            break;
        }
    }

    if !found_any && !args.json {
        let which =
            if prefix.is_empty() { String::new() } else { format!(" that starts with {prefix:?}") };
        say(&format!("no lock{which} is held in {}", address.described()));
    }
    Ok(0)
}

fn objects(locks: impl Iterator<Item = LockStatus>, store: &str) -> String {
    let line = |lock: LockStatus| {
        let name = lock.name.clone();
        json_line(&Holders::listed(lock).object(&name, store))
    };
    locks.map(line).collect()
}

/// The widths of the columns so far, or `None` until the headings have been printed.
#[derive(Default)]
struct Table(Option<[usize; HEADINGS.len()]>);

impl Table {
    /// Formats a row for each holder, after the headings if these are the first.
    fn rows(&mut self, locks: impl Iterator<Item = LockStatus>) -> String {
        let mut rows = Vec::new();
        if self.0.is_none() {
            rows.push(HEADINGS.map(str::to_owned));
        }
        for lock in locks {
            let name = visible(lock.name.as_bytes());
            rows.extend(Holders::listed(lock).all.iter().map(|holder| row(&name, holder)));
        }

        let widths = self.0.get_or_insert_default();
        for row in &rows {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = cell.chars().count().min(MAX_WIDTH).max(*width);
            }
        }

        let mut text = String::new();
        for row in &rows {
            for (&width, cell) in widths.iter().zip(row) {
                let _infallible = write!(text, "{cell:width$}  ");
            }
            text.truncate(text.trim_end().len());
            text.push('\n');
        }
        text
    }
}

fn row(name: &str, holder: &Holder) -> Row {
    let grant = &holder.grant;
    let info = grant.info.as_ref();
    let age = info.map(|info| timestamp::now().duration_since(info.since).unwrap_or_default());
    let label = info.map_or(grant.holder.as_ref(), |info| info.label.as_ref());
    [
        Some(name.to_owned()),
        Some(holder.mode.as_str().to_owned()),
        grant.token.map(|token| token.to_string()),
        info.map(|info| visible(info.host.as_bytes())),
        info.map(|info| if info.detached { "ticket".to_owned() } else { info.pid.to_string() }),
        // Without spaces, so that the columns can be cut apart.
        age.map(|age| humanize(age).replace(' ', "")),
        grant.remaining.map(|remaining| humanize(remaining).replace(' ', "")),
        label.map(|label| visible(label.as_bytes())),
    ]
    .map(|cell| cell.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned()))
}
