//! Checks a storage account's settings, so that every binding reaches the same verdict.
//!
//! A driver sends these requests once, before it first acquires a lock:
//!
//! 1. [`ACCOUNT_REQUEST`] to the container. Pass the response to [`Settings::read_account`],
//!    whatever its status. If a browser blocks the request, skip the call.
//! 2. Each of [`PROBE_REQUESTS`], in order, to the blob [`PROBE_BLOB`] in the container. Pass the
//!    last response to [`Settings::read_probe`]. This finds a CORS rule that hides response
//!    headers, so every driver that uses `fetch` needs it. A driver with its own HTTP client sees
//!    all headers and can skip it.
//!
//! ```
//! use tenure_dialects::azure_blob::{
//!     Answer,
//!     settings::{SettingsIssue, Settings},
//! };
//!
//! let mut settings = Settings::default();
//! settings.read_account(Answer::read("200\nx-ms-sku-name: Standard_ZRS"));
//! settings.read_probe(Answer::read("200\netag: \"0x8D\"\ncontent-length: 0"));
//! assert!(settings.concerns().eq([SettingsIssue::HiddenHeaders]));
//! assert!(SettingsIssue::HiddenHeaders.is_unsafe());
//! ```

use super::{Answer, Operation};

/// The method of Get Account Information. It is `HEAD` because CORS rules for locks allow that.
pub const ACCOUNT_METHOD: &str = "HEAD";

/// The query of Get Account Information, without the question mark.
pub const ACCOUNT_QUERY: &str = "comp=properties&restype=account";

/// The whole Get Account Information request, in the form in which an [`Operation`] is displayed.
pub const ACCOUNT_REQUEST: &str = "HEAD comp=properties&restype=account\nx-ms-version: 2021-12-02";

/// The path of the empty blob that shows which headers a client can read. No lock uses this blob.
pub const PROBE_BLOB: &str = "~probe";

/// The requests to [`PROBE_BLOB`]. Ignore the first response: the blob usually exists already.
pub const PROBE_REQUESTS: [Operation; 2] = [Operation::Create, Operation::Look];

/// What the service has revealed about an account. The default value knows nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    single_region: Option<bool>,
    emulator: bool,
    probe: Option<SettingsIssue>,
}

impl Settings {
    /// Reads the response to [`ACCOUNT_REQUEST`].
    pub fn read_account(&mut self, answer: Answer<'_>) {
        // Within a region, a write is acknowledged only when every replica has it.
        let single_region = |sku: &str| sku.ends_with("_LRS") || sku.ends_with("_ZRS");
        self.single_region = Self::sku(answer).map(single_region);
        self.emulator = answer.header("server").is_some_and(|name| name.starts_with("Azurite"));
    }

    /// Returns the SKU, such as `Standard_GRS`, from the response to [`ACCOUNT_REQUEST`].
    #[must_use]
    pub fn sku(answer: Answer<'_>) -> Option<&str> {
        answer.header("x-ms-sku-name")
    }

    /// Reads the response to the last of [`PROBE_REQUESTS`].
    pub fn read_probe(&mut self, answer: Answer<'_>) {
        self.probe = match answer.status {
            200 if answer.has_metadata() && answer.header("etag").is_some() => None,
            200 => Some(SettingsIssue::HiddenHeaders),
            _ => Some(SettingsIssue::UnknownHeaders),
        };
    }

    /// Returns what is unsafe or worth a warning, with any unsafe issue first.
    pub fn concerns(&self) -> impl Iterator<Item = SettingsIssue> + use<> {
        let redundancy = match self.single_region {
            Some(true) => None,
            Some(false) => Some(SettingsIssue::GeoRedundant),
            None => Some(SettingsIssue::UnknownRedundancy),
        };
        [self.probe, redundancy, self.emulator.then_some(SettingsIssue::Emulator)]
            .into_iter()
            .flatten()
    }
}

/// A setting that weakens or breaks the guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SettingsIssue {
    /// The client cannot read a blob's `ETag` or metadata, and so cannot read the token counter.
    HiddenHeaders,
    /// The probe blob could not be read, so it is unknown which headers the client can see.
    UnknownHeaders,
    /// The account is replicated asynchronously to another region.
    GeoRedundant,
    /// The account does not reveal how it is replicated.
    UnknownRedundancy,
    /// The server is Azurite.
    Emulator,
}

impl SettingsIssue {
    /// Returns whether the client must refuse the account. Other issues are warnings.
    #[must_use]
    pub const fn is_unsafe(self) -> bool {
        matches!(self, Self::HiddenHeaders)
    }

    /// Returns the message for the user.
    #[must_use]
    pub const fn text(self) -> &'static str {
        match self {
            Self::HiddenHeaders => {
                "the x-ms-meta-* or ETag response headers are hidden, so the token counter cannot \
                 be read: add x-ms-* and etag to the exposed headers of the account's CORS rule"
            }
            Self::UnknownHeaders => {
                "cannot check the account's CORS rule, because the blob ~probe cannot be read"
            }
            Self::GeoRedundant => {
                "the account is replicated asynchronously to another region: a failover may lose \
                 a lease and repeat tokens; use Standard_ZRS or Standard_LRS to avoid this"
            }
            Self::UnknownRedundancy => {
                "the account does not reveal whether it is replicated to another region, where a \
                 failover may lose a lease: allow the signature or role to get account information"
            }
            Self::Emulator => "the server is Azurite, an emulator: its data may not be durable",
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::{format, vec::Vec};

    use super::{super::VERSION, *};

    #[test]
    fn account_request_matches_its_parts() {
        let request = format!("{ACCOUNT_METHOD} {ACCOUNT_QUERY}\nx-ms-version: {VERSION}");
        assert_eq!(ACCOUNT_REQUEST, request);
    }

    #[test]
    fn replication_and_emulators_are_warnings() {
        for (answer, expected) in [
            ("200\nx-ms-sku-name: Standard_LRS", &[][..]),
            ("200\nX-Ms-Sku-Name: Premium_ZRS", &[]),
            ("200\nx-ms-sku-name: Standard_GZRS", &[SettingsIssue::GeoRedundant]),
            ("403", &[SettingsIssue::UnknownRedundancy]),
            (
                "200\nserver: Azurite-Blob/3\nx-ms-sku-name: Standard_LRS",
                &[SettingsIssue::Emulator],
            ),
        ] {
            let mut settings = Settings::default();
            settings.read_account(Answer::read(answer));
            assert_eq!(settings.concerns().collect::<Vec<_>>(), expected, "{answer}");
            assert!(!settings.concerns().any(SettingsIssue::is_unsafe), "{answer}");
        }
    }

    #[test]
    fn only_a_probe_with_hidden_headers_is_unsafe() {
        for (answer, expected, refused) in [
            ("200\netag: 1\nx-ms-meta-tenure0: new", None, false),
            ("200\netag: 1\nx-ms-lease-status: unlocked", Some(SettingsIssue::HiddenHeaders), true),
            ("200\nx-ms-meta-tenure0: new", Some(SettingsIssue::HiddenHeaders), true),
            ("403", Some(SettingsIssue::UnknownHeaders), false),
        ] {
            let mut settings = Settings::default();
            settings.read_account(Answer::read("200\nx-ms-sku-name: Standard_LRS"));
            settings.read_probe(Answer::read(answer));
            assert_eq!(settings.concerns().next(), expected, "{answer}");
            assert_eq!(settings.concerns().any(SettingsIssue::is_unsafe), refused, "{answer}");
        }
    }
}
