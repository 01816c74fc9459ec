//! The holder records that long leases keep by default.

use std::time::Duration;

use redis::{Cmd, Value};
use tenure_dialects::redis::admin;
use tenure_store::{AdminFuture, DefaultRecords, HolderRecord, RecordedGrant, StoreError};
use tenure_support::timeouts;

use crate::{client::Client, connection::Limits, conversation::Route as _, holders::record_text};

/// A record lasts for 90 s and twice the TTL, so a repeat may come a TTL later than this.
const REFRESH: Duration = Duration::from_secs(60);

/// Stores records with the expiry that the admin script gives one. Each key has two arguments: the
/// record, and the lease's TTL in milliseconds. A script's reply must be a string, or the connection
/// takes it for a stray one.
const WRITE_ALL: &str = "\
for index, key in ipairs(KEYS) do
    local expiry = string.format('%d', 2 * ARGV[2 * index] + 90000)
    redis.call('SET', key, ARGV[2 * index - 1], 'PX', expiry)
end
return 'recorded'";

impl DefaultRecords for Client {
    fn write<'a>(&'a self, records: &'a [HolderRecord]) -> AdminFuture<'a, Option<Duration>> {
        Box::pin(async move {
            if self.can_batch(records.len()) && self.is_accepted(&self.write_all(records)).await? {
                return Ok(Some(REFRESH));
            }

            for HolderRecord { grant, info, .. } in records {
                let text = record_text(grant.token, info);
                let record = admin::record(grant.lock.as_bytes(), grant.nonce, text.as_bytes());
                self.run_once(record).await?;
            }
            Ok(Some(REFRESH))
        })
    }

    fn erase<'a>(&'a self, grants: &'a [RecordedGrant]) -> AdminFuture<'a, ()> {
        Box::pin(async move {
            if self.can_batch(grants.len()) && self.is_accepted(&self.erase_all(grants)).await? {
                return Ok(());
            }

            for grant in grants {
                self.run_once(admin::forget(grant.lock.as_bytes(), grant.nonce)).await?;
            }
            Ok(())
        })
    }
}

impl Client {
    /// Only a single server takes keys of different hash slots in one command.
    fn can_batch(&self, count: usize) -> bool {
        let connection = self.nodes.only_connection();
        count > 1 && connection.is_some_and(|it| it.report.settings.is_single_server())
    }

    /// Sends a batch. After a refusal its records are sent alone, which also gives the reason.
    async fn is_accepted(&self, command: &Cmd) -> Result<bool, StoreError> {
        let send = self.nodes.send(command, Limits::within(timeouts::DEFAULT));
        let received = timeouts::reply(self.nodes.address(), send).await?;
        Ok(!matches!(received.reply, Value::ServerError(_)))
    }

    fn write_all(&self, records: &[HolderRecord]) -> Cmd {
        let mut command = Cmd::new();
        command.arg("EVAL").arg(WRITE_ALL).arg(records.len());
        for record in records {
            command.arg(self.record_key(&record.grant));
        }
        for HolderRecord { grant, ttl, info } in records {
            command.arg(record_text(grant.token, info)).arg(ttl.as_millis().to_string());
        }
        command
    }

    fn erase_all(&self, grants: &[RecordedGrant]) -> Cmd {
        let mut command = Cmd::new();
        command.arg("DEL");
        for grant in grants {
            command.arg(self.record_key(grant));
        }
        command
    }

    fn record_key(&self, grant: &RecordedGrant) -> Vec<u8> {
        let records = admin::records_of(grant.lock.as_bytes());
        let nonce = grant.nonce.to_string();
        [self.keys.prefix().as_bytes(), records.as_bytes(), nonce.as_bytes()].concat()
    }
}
