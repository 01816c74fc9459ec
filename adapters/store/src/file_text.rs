use std::borrow::Cow;

/// The text of a file that a user wrote: UTF-8, or UTF-16 with a byte order mark.
#[expect(missing_debug_implementations, reason = "the text may be a secret")]
#[non_exhaustive]
pub struct FileText<'a> {
    /// The text, without the byte order mark.
    pub text: Cow<'a, str>,
    /// Whether invalid bytes were replaced by U+FFFD, which would change a secret.
    pub is_malformed: bool,
}

impl<'a> FileText<'a> {
    /// Decodes the contents of a file.
    #[must_use]
    pub fn decode(contents: &'a [u8]) -> Self {
        let (text, _, is_malformed) = encoding_rs::UTF_8.decode(contents);
        Self { text, is_malformed }
    }
}
