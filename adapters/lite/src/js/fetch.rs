use alloc::{boxed::Box, string::String, sync::Arc};
use core::{fmt, panic::AssertUnwindSafe, pin::Pin};

use js_sys::{Object, Promise, Reflect, Uint8Array};
use wasm_bindgen::prelude::{JsCast as _, JsValue, wasm_bindgen};

use crate::post::{Post, Response};

// JavaScript's own errors are not passed on, because they may quote a URL that has a secret.
const INVALID_URL: &str = "the lock endpoint's URL must start with https:// or http://, or in a \
    page be a path such as /locks, and must have no user or password";
const INVALID_HEADER: &str = "a header for the lock endpoint has an invalid name or value";
const INVALID_CREDENTIALS: &str = "the credentials must be omit, same-origin or include";
const FAILED: &str =
    "fetch failed: check the network, and in a page that the endpoint is on the page's origin";

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(catch)]
    fn fetch(url: &str, options: &JsValue) -> Result<Promise, JsValue>;

    type Request;
    #[wasm_bindgen(constructor, catch)]
    fn new(url: &str) -> Result<Request, JsValue>;
    #[wasm_bindgen(method, getter)]
    fn url(this: &Request) -> String;

    type FetchResponse;
    #[wasm_bindgen(method, getter)]
    fn status(this: &FetchResponse) -> u16;
    #[wasm_bindgen(method, getter)]
    fn headers(this: &FetchResponse) -> Headers;
    #[wasm_bindgen(method, js_name = arrayBuffer)]
    fn array_buffer(this: &FetchResponse) -> Promise;

    type Headers;
    #[wasm_bindgen(constructor)]
    fn new() -> Headers;
    #[wasm_bindgen(method, catch)]
    fn set(this: &Headers, name: &str, value: &str) -> Result<(), JsValue>;
    #[wasm_bindgen(method)]
    fn get(this: &Headers, name: &str) -> Option<String>;

    type AbortController;
    #[wasm_bindgen(constructor)]
    fn new() -> AbortController;
    #[wasm_bindgen(method, getter)]
    fn signal(this: &AbortController) -> JsValue;
    #[wasm_bindgen(method)]
    fn abort(this: &AbortController);
}

type AddHeaders = dyn Fn(&Headers) -> Result<(), JsValue> + Send + Sync;

/// Sends requests to a lock endpoint with the global `fetch`. If its URL, a header or the
/// credentials are invalid, each call fails with [`Invalid`](crate::Error::Invalid).
#[derive(Clone)]
pub struct Fetch {
    /// The URL, or what is invalid.
    url: Result<String, &'static str>,
    add_headers: Option<Arc<AssertUnwindSafe<Box<AddHeaders>>>>,
    credentials: Option<&'static str>,
}

impl Fetch {
    /// Resolves a relative URL now, because a page's address can change while it holds a lock.
    #[must_use]
    pub fn new(url: &str) -> Self {
        let url = match Request::new(url) {
            // An empty URL would resolve to the page's own.
            Ok(request) if !url.trim_ascii().is_empty() => Some(request.url()),
            Ok(_) | Err(_) => None,
        };
        let url = url.filter(|url| is_http_without_login(url)).ok_or(INVALID_URL);
        Self { url, add_headers: None, credentials: None }
    }

    /// Sets a function that returns the names and values of further headers. It runs for every
    /// request, so a bearer token can change during a lease.
    #[must_use]
    pub fn headers<I, N, V>(self, pairs: impl Fn() -> I + Send + Sync + 'static) -> Self
    where
        I: IntoIterator<Item = (N, V)>,
        N: AsRef<str>,
        V: AsRef<str>,
    {
        let add: Box<AddHeaders> = Box::new(move |headers| {
            for (name, value) in pairs() {
                headers.set(name.as_ref(), value.as_ref())?;
            }
            Ok(())
        });
        Self { add_headers: Some(Arc::new(AssertUnwindSafe(add))), ..self }
    }

    /// Sets `fetch`'s option `credentials` in a page: `"omit"`, `"same-origin"` (the default), or
    /// `"include"`, which also sends cookies to another origin.
    #[must_use]
    pub fn credentials(mut self, mode: &str) -> Self {
        self.credentials =
            ["omit", "same-origin", "include"].into_iter().find(|known| *known == mode);
        if self.credentials.is_none() {
            self.url = Err(INVALID_CREDENTIALS);
        }
        self
    }

    fn build_headers(&self) -> Result<Headers, &'static str> {
        let headers = Headers::new();
        if let Some(add) = &self.add_headers {
            (add.0)(&headers).map_err(|_| INVALID_HEADER)?;
        }
        headers.set("content-type", "application/json").map_err(|_| INVALID_HEADER)?;
        Ok(headers)
    }
}

/// Checks the scheme and the authority of `url`, which must be absolute and normalised.
fn is_http_without_login(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    rest.and_then(|rest| rest.split('/').next()).is_some_and(|authority| !authority.contains('@'))
}

impl Post for Fetch {
    type Error = &'static str;
    type Future = Pin<Box<dyn Future<Output = Result<Response, Self::Error>>>>;

    fn post(&mut self, body: String) -> Self::Future {
        let url = self.url.clone();
        let headers = self.build_headers();
        let credentials = self.credentials;
        Box::pin(async move { send(&url?, headers?, credentials, &body).await.map_err(|_| FAILED) })
    }

    fn check(&self) -> Result<(), Self::Error> {
        self.url.as_ref().map_err(|invalid| *invalid)?;
        self.build_headers().map(drop)
    }
}

/// Omits the URL and the headers.
impl fmt::Debug for Fetch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fetch").finish_non_exhaustive()
    }
}

async fn send(
    url: &str,
    headers: Headers,
    credentials: Option<&str>,
    body: &str,
) -> Result<Response, JsValue> {
    let controller = AbortOnDrop(AbortController::new());
    let options = object(&[
        ("method", "POST".into()),
        ("headers", headers.into()),
        ("credentials", credentials.map_or(JsValue::UNDEFINED, JsValue::from_str)),
        ("body", body.into()),
        ("redirect", "manual".into()),
        ("signal", controller.0.signal()),
    ])?;
    let response: FetchResponse = fetch(url, &options)?.await?.unchecked_into();
    // Without its body, a response is still classified by its status.
    let body = response.array_buffer().await.map(|buffer| Uint8Array::new(&buffer).to_vec());
    let retry_after = response.headers().get("retry-after");
    Ok(Response::new(response.status(), body.unwrap_or_default()).retry_after(retry_after))
}

fn object(fields: &[(&str, JsValue)]) -> Result<JsValue, JsValue> {
    let object = Object::new();
    for (name, value) in fields {
        Reflect::set(&object, &JsValue::from_str(name), value)?;
    }
    Ok(object.into())
}

/// Aborts a request when dropped, so that one that timed out does not keep one of the few
/// connections of a page or a Worker.
struct AbortOnDrop(AbortController);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}
