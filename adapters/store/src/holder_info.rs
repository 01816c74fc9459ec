use std::time::{Duration, SystemTime};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode, utf8_percent_encode};

const PREFIX: &str = "tenure:1:";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// What a holder says about itself, for operators. Nothing verifies it, and its text may contain
/// any character, so escape it before printing.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct HolderInfo {
    /// The name of the holder's machine.
    pub host: String,
    /// The holder's process ID, or 0 if no process holds the lease, as after a detach.
    pub pid: u32,
    /// A text that the holder chose.
    pub label: Option<String>,
    /// When the lock was acquired, by the holder's clock.
    pub since: SystemTime,
    /// Whether the lease was detached, so that it belongs to a ticket and not to a process.
    pub detached: bool,
}

impl HolderInfo {
    /// The longest host name or label that is kept, in bytes.
    pub const MAX_TEXT: usize = 255;

    /// The longest result of [`encode`](Self::encode), in bytes.
    // Two texts in which each byte may take three characters, and room for the other fields.
    pub const MAX_ENCODED: usize = 6 * Self::MAX_TEXT + 70;

    /// Creates the description of a holder.
    #[must_use]
    pub const fn new(host: String, pid: u32, label: Option<String>, since: SystemTime) -> Self {
        Self { host, pid, label, since, detached: false }
    }

    /// Returns the form that stores keep: ASCII without spaces, quotes or backslashes, such as
    /// `tenure:1:host=web-1&pid=7&since=1700000000000&label=nightly%20backup`.
    #[must_use]
    pub fn encode(&self) -> String {
        let since = unix_millis(self.since);
        let label = self.label.as_deref().map(|label| format!("&label={}", escape(label)));
        let label = label.unwrap_or_default();
        let host = escape(&self.host);
        let pid = self.pid;
        let detached = if self.detached { "&ticket=1" } else { "" };
        format!("{PREFIX}host={host}&pid={pid}&since={since}{label}{detached}")
    }

    /// Reads what [`encode`](Self::encode) wrote, ignoring unknown fields. Returns `None` for
    /// anything else.
    #[must_use]
    pub fn decode(stored: &[u8]) -> Option<Self> {
        Some(Self {
            host: field(stored, "host")?,
            pid: field(stored, "pid")?.parse().ok()?,
            label: field(stored, "label"),
            since: time_field(stored, "since")?,
            detached: field(stored, "ticket").is_some(),
        })
    }
}

/// Returns one field of a stored text.
pub(crate) fn field(stored: &[u8], name: &str) -> Option<String> {
    let fields = str::from_utf8(stored).ok()?.strip_prefix(PREFIX)?;
    let value = fields.split('&').find_map(|it| it.strip_prefix(name)?.strip_prefix('='))?;
    Some(percent_decode(value.as_bytes()).decode_utf8_lossy().into_owned())
}

/// Returns a field that [`unix_millis`] has written.
pub(crate) fn time_field(stored: &[u8], name: &str) -> Option<SystemTime> {
    let millis = field(stored, name)?.parse().ok()?;
    SystemTime::UNIX_EPOCH.checked_add(Duration::from_millis(millis))
}

pub(crate) fn unix_millis(time: SystemTime) -> u64 {
    let since_epoch = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX)
}

/// Cuts `text` to at most [`HolderInfo::MAX_TEXT`] bytes, between characters, and encodes it.
fn escape(text: &str) -> String {
    let kept = (0..=HolderInfo::MAX_TEXT.min(text.len())).rev().find_map(|end| text.get(..end));
    utf8_percent_encode(kept.unwrap_or_default(), ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(host: &str, label: Option<&str>) -> HolderInfo {
        let since = SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000);
        HolderInfo::new(host.into(), 7, label.map(Into::into), since)
    }

    #[test]
    fn the_stored_form_is_fixed() {
        assert_eq!(
            info("web-1", Some("nightly backup")).encode(),
            "tenure:1:host=web-1&pid=7&since=1700000000000&label=nightly%20backup"
        );
    }

    #[test]
    fn any_text_survives_a_round_trip() {
        for info in [info("a&pid=9", None), info("é\n", Some("\u{1b}[2J&=%41")), info("", Some(""))]
        {
            assert_eq!(HolderInfo::decode(info.encode().as_bytes()), Some(info));
        }
    }

    #[test]
    fn long_text_is_cut_between_characters() {
        let long = "é".repeat(1000);
        let encoded = info(&long, Some(&long)).encode();
        assert!(encoded.len() <= HolderInfo::MAX_ENCODED);
        // Each `é` has two bytes, so 127 of them fit into 255.
        assert_eq!(HolderInfo::decode(encoded.as_bytes()).unwrap().host, "é".repeat(127));
    }

    #[test]
    fn other_data_is_not_a_holder() {
        for stored in [&b""[..], b"\xff", b"tenure:1:host=a", b"tenure:2:host=a&pid=1&since=1"] {
            assert_eq!(HolderInfo::decode(stored), None);
        }
    }
}
