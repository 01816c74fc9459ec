//! Reads and writes Tenure's records as the Lease objects of one namespace.

use std::{
    collections::HashMap,
    env, fmt, fs,
    sync::Mutex,
    time::{Duration, SystemTime},
};

use http::Method;
use k8s_openapi::jiff::Timestamp;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tenure_dialects::record::AGE_SLACK;
use tenure_store::StoreError;
use tenure_support::{
    http::Response,
    locked,
    record::{Backend, Key, Listed, Stored, Version, Write},
};

use crate::{
    api::{Answer, Api},
    lease,
    name::lease_name,
};

/// The number of Leases in one page of a listing.
const PAGE: usize = 100;

/// How many Leases are cached. One that is not cached costs a read before its next write.
const MAX_CACHED: usize = 2_048;

pub(crate) struct Namespace {
    pub(crate) api: Api,
    /// Whether the server is known to update a Lease's time in `managedFields` at each renewal. If
    /// not, that time is ignored and every Lease has an age of zero.
    pub(crate) trusts_stamps: bool,
    /// The path of its Leases.
    path: String,
    /// This machine's or pod's name.
    host: String,
    /// Each Lease as it was last seen, because a write must keep the fields of other programs.
    seen: Mutex<HashMap<String, Value>>,
}

impl Namespace {
    pub(crate) fn new(api: Api) -> Self {
        let namespace = api.namespace.trim().replace(['/', '?', '#'], "-");
        let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases");
        let host = fs::read_to_string("/proc/sys/kernel/hostname").ok();
        let host = host.or_else(|| env::var("HOSTNAME").or_else(|_| env::var("COMPUTERNAME")).ok());
        let host = host.as_deref().map_or("unknown", str::trim).to_owned();
        Self { api, trusts_stamps: false, path, host, seen: Mutex::default() }
    }

    /// Returns the response's date, against which the ages of Leases are measured. It is empty if
    /// the server's timestamps are not trusted.
    fn date<'r>(&self, response: &'r Response) -> &'r str {
        if self.trusts_stamps { response.header("date").unwrap_or_default() } else { "" }
    }

    /// Reads and caches the Lease of `key`. Returns `None` if it does not exist.
    async fn get(&self, key: Key<'_>) -> Result<Option<Answer>, StoreError> {
        let name = &lease_name(key);
        let answer = self.api.send(Method::GET, &format!("{}/{name}", self.path), None).await?;
        match answer.response.status {
            200 => {
                self.remember(name, answer.body.clone());
                Ok(Some(answer))
            }
            404 if answer.body["details"]["kind"] == "leases" => Ok(None),
            _ => Err(self.api.error(&answer, true, Some(key))),
        }
    }

    /// Returns the Lease of `key` if it may still have this version.
    async fn lease_at_version(
        &self,
        key: Key<'_>,
        version: Version,
    ) -> Result<Option<Value>, StoreError> {
        let matches = |lease: &Value| lease::version(lease) == Some(version);
        let known = locked(&self.seen).get(&lease_name(key)).cloned().filter(matches);
        match known {
            Some(lease) => Ok(Some(lease)),
            None => Ok(self.get(key).await?.map(|answer| answer.body).filter(matches)),
        }
    }

    fn remember(&self, name: &str, lease: Value) {
        let mut seen = locked(&self.seen);
        if seen.len() >= MAX_CACHED {
            seen.clear();
        }
        seen.insert(name.to_owned(), lease);
    }
}

impl Backend for Namespace {
    async fn read(&self, key: Key<'_>) -> Result<Option<Stored>, StoreError> {
        let name = lease_name(key);
        let Some(Answer { response, body: lease, .. }) = self.get(key).await? else {
            return Ok(None);
        };
        let stored = lease::decode(key, &lease, self.date(&response));
        let malformed = || StoreError::refused(format!("{self}: the Lease {name} is malformed"));
        stored.map(Some).ok_or_else(malformed)
    }

    async fn write(&self, write: Write<'_>) -> Result<Option<Version>, StoreError> {
        let name = lease_name(write.key);
        let (method, path, current) = match write.expected {
            Some(version) => match self.lease_at_version(write.key, version).await? {
                Some(lease) => (Method::PUT, format!("{}/{name}", self.path), Some(lease)),
                None => return Ok(None),
            },
            None => (Method::POST, self.path.clone(), None),
        };

        #[expect(clippy::disallowed_methods, reason = "`renewTime` is never compared with a clock")]
        let now = Timestamp::try_from(SystemTime::now()).unwrap_or(Timestamp::UNIX_EPOCH);
        let lease = lease::encode(&write, current, &self.host, now).ok_or_else(|| {
            StoreError::refused(format!(
                "{self}: the Lease {name} is malformed, or has used all 2^31 tokens: use another name"
            ))
        })?;

        let answer = self.api.send(method, &path, Some(&lease)).await?;
        match (answer.response.status, lease::version(&answer.body)) {
            (200 | 201, Some(version)) => {
                // The self-check's probe repeats its write to see the server reject it. With the
                // new version cached, `lease_at_version` would reject it before it is sent.
                if write.key != Key::Probe || write.expected.is_none() {
                    self.remember(&name, answer.body);
                }
                Ok(Some(version))
            }
            (409, _) => Ok(None),
            (404, _) if answer.body["details"]["kind"] == "leases" => Ok(None),
            _ => Err(self.api.error(&answer, false, Some(write.key))),
        }
    }

    async fn list(&self, _: &[u8], cursor: Option<&str>) -> Result<Listed, StoreError> {
        let cursor = utf8_percent_encode(cursor.unwrap_or_default(), NON_ALPHANUMERIC);
        let path = format!("{}?limit={PAGE}&continue={cursor}", self.path);
        let answer = self.background(self.api.send(Method::GET, &path, None)).await?;
        let Answer { response, body: page, .. } = &answer;
        let mut listed = Listed::default();
        let next = page["metadata"]["continue"].as_str().filter(|next| !next.is_empty());
        listed.next = next.map(Into::into);
        // Status 410 means that the cursor has expired. Its response has a new cursor to go on
        // with.
        if response.status != 200 && (response.status != 410 || next.is_none()) {
            return Err(self.api.error(&answer, true, None));
        }
        let date = self.date(response);
        let leases = page["items"].as_array().into_iter().flatten();
        listed.locks.extend(leases.filter_map(|lease| {
            let name = lease::lock_name(lease)?;
            let stored = lease::decode(Key::Lock(name.as_bytes()), lease, date)?;
            Some((name, stored))
        }));
        Ok(listed)
    }

    async fn background<T: Send>(
        &self,
        requests: impl Future<Output = Result<T, StoreError>> + Send,
    ) -> Result<T, StoreError> {
        self.api.client.background_with_timeout(requests).await
    }

    fn age_lag(&self) -> Duration {
        if self.trusts_stamps { AGE_SLACK } else { Duration::MAX }
    }
}

impl fmt::Display for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.api.fmt(f)
    }
}

impl fmt::Debug for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Namespace({self})")
    }
}
