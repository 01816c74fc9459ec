use core::{
    ffi::c_char,
    fmt::{self, Display, Write as _},
};

use crate::{
    boundary::{Place, address, bytes, room},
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

/// An answer, in Rust.
pub(crate) struct Answer<'c> {
    pub(crate) status: u16,
    pub(crate) headers: &'c str,
    pub(crate) body: &'c [u8],
}

/// All answers so far, one after another.
///
/// # Safety
///
/// So many answers are there, and they are as the header says.
pub(crate) unsafe fn answers<'c>(
    answers: *const tenure_http_answer,
    count: usize,
) -> impl Iterator<Item = Result<Answer<'c>, tenure_result>> {
    (0..count).map(move |at| {
        // SAFETY: the caller's.
        let answer = unsafe { crate::boundary::read(answers.wrapping_add(at)) }?;
        // SAFETY: the caller's.
        let headers = unsafe { bytes(answer.headers.cast(), answer.headers_length) }?;
        // SAFETY: the caller's.
        let body = unsafe { bytes(answer.body.cast(), answer.body_length) }?;
        let status = u16::try_from(answer.status).unwrap_or(0);
        Ok(Answer { status, headers: str::from_utf8(headers).unwrap_or_default(), body })
    })
}

/// Writes the next request where C wants it, and says that it is to be sent.
///
/// # Safety
///
/// The buffer is as the header says.
pub(crate) unsafe fn send(
    place: Place<tenure_http_request>,
    (buffer, capacity): (*mut u8, usize),
    (method, path): (&str, &str),
    headers: &dyn Display,
    body: &dyn Display,
) -> tenure_result {
    // SAFETY: the caller's.
    let buffer = match unsafe { room(buffer, capacity) } {
        Ok(buffer) => buffer,
        Err(error) => return error,
    };
    let mut texts = Texts { rest: buffer, length: 0 };
    // A proxy may cache only these methods. On a PUT, Azure would store the header with the blob.
    let fresh = if matches!(method, "GET" | "HEAD") { "Cache-Control: no-cache\n" } else { "" };
    let request = tenure_http_request {
        method: texts.put(&method),
        path: texts.put(&path),
        headers: texts.put(&format_args!("{headers}\n{fresh}")),
        body: texts.put(body),
        length: texts.length,
    };
    place.put(request);
    if request.length <= capacity { TENURE_AGAIN } else { TENURE_ERROR_BUFFER_TOO_SMALL }
}

/// Texts in C's buffer. What does not fit is only counted.
struct Texts<'b> {
    rest: &'b mut [u8],
    length: usize,
}

impl Texts<'_> {
    fn put(&mut self, text: &dyn Display) -> *const c_char {
        let start = address(self.rest).cast();
        // It never fails.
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

impl fmt::Write for Texts<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for byte in text.bytes() {
            // Headers are the only text with lines.
            if byte == b'\n' {
                self.push(b'\r');
            }
            self.push(byte);
        }
        Ok(())
    }
}
