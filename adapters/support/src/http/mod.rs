//! An HTTP/1.1 client that sends each request at most once, and reports whether a failed request
//! may have reached the server.

mod client;
mod credentials;
mod opening;
mod response;
mod status;

pub use client::{BACKGROUND_TIMEOUT, HttpClient};
pub use credentials::{Credentials, Validity};
pub use response::{MAX_BODY, MAX_HEAD, Response};
pub use status::Statuses;
