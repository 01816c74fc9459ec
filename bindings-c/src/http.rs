//! The HTTP requests and responses that etcd and Azure Blob Storage share.

use core::{
    ffi::c_char,
    fmt::{self, Display, Write as _},
};

use crate::{
    boundary::{OutParam, address, bytes, zeroed_buffer},
    tenure_result::{self, *},
};

/// An HTTP request for a store. The strings are NUL-terminated and point into your buffer.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_http_request {
    pub method: *const c_char,
    /// What to append to your base URL: a path, or a query without its question mark.
    pub path: *const c_char,
    /// Header lines, each ending in CRLF. Add your authentication headers and Content-Length.
    pub headers: *const c_char,
    pub body: *const c_char,
    /// The number of bytes used in the buffer.
    pub length: usize,
}

/// A store's HTTP response.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct tenure_http_answer {
    pub status: u32,
    /// The response headers, one per line.
    pub headers: *const c_char,
    pub headers_length: usize,
    pub body: *const c_char,
    pub body_length: usize,
}

/// A [`tenure_http_answer`] whose pointers have been checked.
pub(crate) struct Answer<'c> {
    pub(crate) status: u16,
    pub(crate) headers: &'c str,
    pub(crate) body: &'c [u8],
}

/// Iterates over the caller's array of responses.
///
/// # Safety
///
/// `answers` points to `count` responses, whose pointers follow the rules in tenure.h.
pub(crate) unsafe fn answers<'c>(
    answers: *const tenure_http_answer,
    count: usize,
) -> impl Iterator<Item = Result<Answer<'c>, tenure_result>> {
    (0..count).map(move |index| {
        // SAFETY: guaranteed by the caller.
        let answer = unsafe { crate::boundary::read(answers.wrapping_add(index)) }?;
        // SAFETY: guaranteed by the caller.
        let headers = unsafe { bytes(answer.headers.cast(), answer.headers_length) }?;
        // SAFETY: guaranteed by the caller.
        let body = unsafe { bytes(answer.body.cast(), answer.body_length) }?;
        let status = u16::try_from(answer.status).unwrap_or(0);
        Ok(Answer { status, headers: str::from_utf8(headers).unwrap_or_default(), body })
    })
}

/// Writes an HTTP request to `place`, and its strings to `buffer`. Returns `TENURE_AGAIN`, which
/// tells the caller to send it, or an error.
///
/// # Safety
///
/// `buffer` is valid for writing `capacity` bytes.
pub(crate) unsafe fn send(
    place: OutParam<tenure_http_request>,
    (buffer, capacity): (*mut u8, usize),
    (method, path): (&str, &str),
    headers: &dyn Display,
    body: &dyn Display,
) -> tenure_result {
    // SAFETY: guaranteed by the caller.
    let buffer = match unsafe { zeroed_buffer(buffer, capacity) } {
        Ok(buffer) => buffer,
        Err(error) => return error,
    };

    let mut strings = StringWriter { rest: buffer, length: 0 };
    // A proxy may cache only these methods. On a PUT, Azure would store the header with the blob.
    let no_cache = if matches!(method, "GET" | "HEAD") { "Cache-Control: no-cache\n" } else { "" };
    let request = tenure_http_request {
        method: strings.put(&method),
        path: strings.put(&path),
        headers: strings.put(&format_args!("{headers}\n{no_cache}")),
        body: strings.put(body),
        length: strings.length,
    };
    place.put(request);
    if request.length <= capacity { TENURE_AGAIN } else { TENURE_ERROR_BUFFER_TOO_SMALL }
}

/// Appends NUL-terminated strings to the caller's buffer. Bytes that do not fit are only counted.
struct StringWriter<'b> {
    rest: &'b mut [u8],
    length: usize,
}

impl StringWriter<'_> {
    /// Appends `text` and a NUL, and returns a pointer to its start.
    fn put(&mut self, text: &dyn Display) -> *const c_char {
        let start = address(self.rest).cast();
        // `write_str` below never fails.
        let _ = write!(self, "{text}\0");
        start
    }

    fn push(&mut self, byte: u8) {
        self.length = self.length.saturating_add(1);
        if let Some((place, rest)) = core::mem::take(&mut self.rest).split_first_mut() {
            *place = byte;
            self.rest = rest;
        }
    }
}

impl fmt::Write for StringWriter<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for byte in text.bytes() {
            // Only the headers have line breaks, and HTTP requires CRLF there.
            if byte == b'\n' {
                self.push(b'\r');
            }
            self.push(byte);
        }
        Ok(())
    }
}
