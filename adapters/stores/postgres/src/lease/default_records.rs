//! The holder records that long leases keep by default.

use std::time::Duration;

use tenure_dialects::{
    postgres::default_record::{BEFORE_READ, Change, Changes},
    sql::Key,
};
use tenure_store::{AdminFuture, DefaultRecords, HolderRecord, RecordedGrant};

use super::backend::Backend;

impl DefaultRecords for Backend {
    fn write<'a>(&'a self, records: &'a [HolderRecord]) -> AdminFuture<'a, Option<Duration>> {
        let texts: Vec<_> = records.iter().map(|record| record.info.encode()).collect();
        let changes =
            records.iter().zip(&texts).map(|(it, text)| change(&it.grant, text.as_bytes()));
        let query = query(changes);
        Box::pin(async move { self.run_simple(&query).await.map(|()| None) })
    }

    fn erase<'a>(&'a self, grants: &'a [RecordedGrant]) -> AdminFuture<'a, ()> {
        let query = query(grants.iter().map(|grant| change(grant, &[])));
        Box::pin(async move { self.run_simple(&query).await })
    }

    fn check_readable(&self) -> AdminFuture<'_, ()> {
        Box::pin(self.run_simple(BEFORE_READ))
    }
}

fn change<'a>(grant: &RecordedGrant, record: &'a [u8]) -> Change<'a> {
    Change { key: Key::of(grant.lock.as_bytes()), token: grant.token, record }
}

fn query<'a>(changes: impl Iterator<Item = Change<'a>>) -> String {
    Changes { changes: &changes.collect::<Vec<_>>(), owns_connection: true }.to_string()
}
