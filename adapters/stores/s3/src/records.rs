//! Reads, writes and lists Tenure's records, the versioned documents that hold locks, fences and
//! leader values, as the objects of a bucket.

use std::{sync::atomic::Ordering, time::Duration};

use bytes::Bytes;
use http::Method;
use percent_encoding::utf8_percent_encode;
use tenure_dialects::record::{
    AGE_SLACK, Document, age_between,
    s3::{LOCK_SUFFIX, ObjectKey},
};
use tenure_store::StoreError;
use tenure_support::{
    http::Response,
    record::{Backend, Key, Listed, Stored, Version, Write},
};

use crate::{
    bucket::{Bucket, Object, RESERVED},
    xml::{element, elements},
};

/// The number of keys in one page of a listing. Each lock among them costs a request.
const PAGE: usize = 100;

impl Backend for Bucket {
    async fn read(&self, key: Key<'_>) -> Result<Option<Stored>, StoreError> {
        let record = Some(key);
        let key = ObjectKey(key.id()).to_string();
        let object = Object { key: &key, record };
        let Some((response, version)) = self.get(object).await? else { return Ok(None) };
        stored(&response, version).map(Some).ok_or_else(|| {
            StoreError::refused(format!(
                "{self}: the object {key} is not a valid Tenure record: use a prefix that nothing \
                 else writes to"
            ))
        })
    }

    async fn write(&self, write: Write<'_>) -> Result<Option<Version>, StoreError> {
        let key = ObjectKey(write.key.id()).to_string();
        let object = Object { key: &key, record: Some(write.key) };
        self.put(object, write.expected, write.document().to_string().into()).await
    }

    async fn list(&self, prefix: &[u8], cursor: Option<&str>) -> Result<Listed, StoreError> {
        let escape = |text| utf8_percent_encode(text, RESERVED);
        let cursor = cursor.map(|cursor| format!("continuation-token={}&", escape(cursor)));
        let query = format!(
            "?{}delimiter=%2F&list-type=2&max-keys={PAGE}&prefix={}",
            cursor.unwrap_or_default(),
            escape(&self.address.prefix)
        );
        let page = self.background(self.send(Method::GET, &query, None, Bytes::new())).await?;
        if page.status != 200 {
            return Err(self.error(&page, true, None));
        }

        let mut listed = Listed::default();
        listed.next =
            Some(element(&page.body, "NextContinuationToken")).filter(|it| !it.is_empty());
        for key in elements(&page.body, "Key") {
            let key = key.strip_prefix(&self.address.prefix).unwrap_or_default();
            // An ID that starts with `~` is a hash, and only the object itself has the lock's name.
            let may_match = |id: &&str| id.starts_with('~') || id.as_bytes().starts_with(prefix);
            if let Some(id) = key.strip_suffix(LOCK_SUFFIX).filter(may_match)
                && let Some((response, version)) =
                    self.background(self.get(Object { key, record: None })).await?
                && let Some(stored) = stored(&response, version)
            {
                listed.push_document(id, &response.body, stored);
            }
        }
        Ok(listed)
    }

    async fn background<T: Send>(
        &self,
        requests: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> Result<T, StoreError> {
        self.client.background_with_timeout(requests).await
    }

    fn age_lag(&self) -> Duration {
        AGE_SLACK
    }

    /// Switches to `ETag`s without quotes. Returns `false` if they were already in use.
    fn switch_version_form(&self) -> bool {
        !self.bare_etags.swap(true, Ordering::Relaxed)
    }
}

/// Parses a record from a response, with its age by the server's clock.
fn stored(response: &Response, version: Version) -> Option<Stored> {
    let (record, writes) = Document::read(&response.body)?;
    let time = |name| response.header(name).unwrap_or_default();
    let stored = Stored::new(record, version.with_writes(writes)).with_value_of(&response.body);
    Some(stored.with_age(age_between(time("last-modified"), time("date"))))
}
