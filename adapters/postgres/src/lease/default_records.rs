//! The holder records that long leases keep by default.

use std::time::Duration;

use tenure_dialects::{postgres::default_record, sql::Key};
use tenure_store::{AdminFuture, DefaultRecords, HolderRecord, RecordedGrant};

use super::backend::Backend;

impl DefaultRecords for Backend {
    fn write<'a>(&'a self, records: &'a [HolderRecord]) -> AdminFuture<'a, Option<Duration>> {
        let rows: Vec<_> = records.iter().map(|record| row(&record.grant)).collect();
        let texts: Vec<_> = records.iter().map(|record| record.info.encode()).collect();
        let query = default_record::write(&rows, &texts).to_string();
        Box::pin(async move { self.run_simple(&query).await.map(|()| None) })
    }

    fn erase<'a>(&'a self, grants: &'a [RecordedGrant]) -> AdminFuture<'a, ()> {
        let rows: Vec<_> = grants.iter().map(row).collect();
        let query = default_record::erase(&rows).to_string();
        Box::pin(async move { self.run_simple(&query).await })
    }
}

fn row(grant: &RecordedGrant) -> default_record::Grant {
    (Key::of(grant.lock.as_bytes()), grant.token)
}
