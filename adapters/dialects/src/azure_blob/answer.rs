use crate::http;

/// The head of an HTTP response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer<'v> {
    pub(super) status: u16,
    pub(super) headers: &'v str,
}

impl<'v> Answer<'v> {
    /// Creates an answer from the status and the headers, one `name: value` on each line. Pass at
    /// least `etag`, `content-length`, `content-type`, `last-modified` and all `x-ms-*` headers.
    #[must_use]
    pub const fn new(status: u16, headers: &'v str) -> Self {
        Self { status, headers }
    }

    /// Parses a text whose first line is the status. A malformed status is read as 0.
    #[must_use]
    pub fn read(head: &'v str) -> Self {
        let (status, headers) = head.split_once('\n').unwrap_or((head, ""));
        Self::new(status.trim().parse().unwrap_or(0), headers)
    }

    pub(super) fn header(&self, name: &str) -> Option<&'v str> {
        http::header(self.headers, name)
    }

    /// Returns whether any metadata item is visible.
    pub(super) fn has_metadata(&self) -> bool {
        self.metadata_names().next().is_some()
    }

    /// Returns whether a metadata item of another program is visible.
    pub(super) fn has_other_metadata(&self) -> bool {
        let is_ours = |name: &str| {
            name.eq_ignore_ascii_case("tenure0") || name.eq_ignore_ascii_case("tenure1")
        };
        !self.metadata_names().all(is_ours)
    }

    fn metadata_names(&self) -> impl Iterator<Item = &'v str> {
        const PREFIX: &str = "x-ms-meta-";
        http::fields(self.headers).filter_map(|(header, _)| {
            let (start, name) = header.split_at_checked(PREFIX.len())?;
            start.eq_ignore_ascii_case(PREFIX).then_some(name)
        })
    }

    /// Returns the service's error code, or an empty string if there is none.
    pub(super) fn code(&self) -> &'v str {
        self.header("x-ms-error-code").unwrap_or_default()
    }
}
