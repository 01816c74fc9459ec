use crate::http;

/// The head of an HTTP response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer<'v> {
    pub(super) status: u16,
    pub(super) headers: &'v str,
}

impl<'v> Answer<'v> {
    /// The status, and one header a line: `name: value`. Those that begin with `x-ms-`, `etag` and
    /// `content-length` are of use.
    #[must_use]
    pub const fn new(status: u16, headers: &'v str) -> Self {
        Self { status, headers }
    }

    /// Reads both from one text: the status has the first line. What makes no sense has the status 0.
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
        const PREFIX: &[u8] = b"x-ms-meta-";
        let mut starts =
            http::fields(self.headers).filter_map(|(name, _)| name.as_bytes().get(..PREFIX.len()));
        starts.any(|start| start.eq_ignore_ascii_case(PREFIX))
    }

    /// The service's own name for what went wrong.
    pub(super) fn code(&self) -> &'v str {
        self.header("x-ms-error-code").unwrap_or_default()
    }
}
