use alloc::{string::String, vec::Vec};
use core::fmt;

/// Sends requests to a lock endpoint. A function `|body| async move { Ok(response) }` implements
/// it.
///
/// Requests can overlap, so the future cannot borrow from the function. Clone what it needs:
///
/// ```
/// # use tenure_lite::{Locks, Response, Tokio};
/// # async fn post(_: &str, _: String) -> std::io::Result<(u16, Vec<u8>)> { Ok((503, Vec::new())) }
/// # let client = String::new();
/// let locks = Locks::endpoint(Tokio, move |body| {
///     let client = client.clone();
///     async move { post(&client, body).await.map(|(status, body)| Response::new(status, body)) }
/// });
/// ```
pub trait Post {
    /// Why no response came. It is logged, so it must not contain a secret.
    type Error: fmt::Display;
    /// A request in flight. It is dropped when it times out.
    type Future: Future<Output = Result<Response, Self::Error>>;

    /// Sends `body` in a `POST` with the content type `application/json`, and returns the response,
    /// whatever its status. It must neither retry nor follow a redirect.
    fn post(&mut self, body: String) -> Self::Future;

    /// Runs before each acquire.
    ///
    /// # Errors
    ///
    /// If no request can ever work, as with an invalid URL. Errors of `post` are retried instead.
    fn check(&self) -> Result<(), Self::Error> {
        Ok(())
    }
}

impl<P, F, E> Post for P
where
    P: FnMut(String) -> F,
    F: Future<Output = Result<Response, E>>,
    E: fmt::Display,
{
    type Error = E;
    type Future = F;

    fn post(&mut self, body: String) -> F {
        self(body)
    }
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Response {
    pub(crate) status: u16,
    pub(crate) retry_after: Option<String>,
    pub(crate) body: Vec<u8>,
}

impl Response {
    /// Creates a response. The status of a browser's opaque redirect is 0.
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self { status, retry_after: None, body: body.into() }
    }

    /// Adds the value of the header `Retry-After`, which slows a waiter down after a 429.
    #[must_use]
    pub fn retry_after(self, retry_after: Option<String>) -> Self {
        Self { retry_after, ..self }
    }
}
