//! A page in which one tab at a time edits a document.

use std::time::Duration;

use futures_lite::FutureExt as _;
use tenure_lite::{Client, Fetch, Guard, Js};
use wasm_bindgen::prelude::*;
use web_sys::{HtmlTextAreaElement, Request, RequestInit, Response, js_sys::Promise, window};

const TTL: Duration = Duration::from_secs(12);
const GRACE: Duration = Duration::from_secs(3);

/// Waits for the lock, loads the document into `editor`, and saves it when `save` resolves.
///
/// When `cancel` resolves, the call is dropped, as it is when a component unmounts. That frees the lock.
#[wasm_bindgen]
pub async fn edit(
    url: &str,
    editor: HtmlTextAreaElement,
    save: Promise,
    cancel: Promise,
) -> Result<(), JsValue> {
    let fetch = Fetch::new(url).headers(authorization).credentials("same-origin");
    let locks = Client::endpoint(Js, fetch, Js::spawn);
    let locks = locks.configure(|lease| lease.ttl(TTL).grace(GRACE)).map_err(JsError::from)?;

    let call = locks.with("lock:doc:1", async |guard| {
        editor.set_value(&send(&guard, "/load", "").await?);
        let stopping = async {
            guard.stopping().await;
            Err(JsError::new("the lease could not be renewed").into())
        };
        let editable = Editable::new(&editor);
        stopping.or(save.into_future()).await?;
        drop(editable);
        send(&guard, "/save", &editor.value()).await.map(drop)
    });

    let cancelled = async {
        cancel.await?;
        Err(JsError::new("editing was cancelled").into())
    };
    cancelled.or(async { call.await.map_err(JsError::from)? }).await
}

/// Returns the header of a user who has signed in. It runs for each request, so the token may change.
fn authorization() -> Option<(&'static str, String)> {
    let storage = window()?.session_storage().ok()??;
    let token = storage.get_item("token").ok()??;
    Some(("Authorization", format!("Bearer {token}")))
}

/// Makes the editor read-only again when it is dropped, as the whole work is at a loss.
struct Editable<'e>(&'e HtmlTextAreaElement);

impl<'e> Editable<'e> {
    fn new(editor: &'e HtmlTextAreaElement) -> Self {
        editor.set_read_only(false);
        Self(editor)
    }
}

impl Drop for Editable<'_> {
    fn drop(&mut self) {
        self.0.set_read_only(true);
    }
}

/// Posts `body` with the lease's proof, and returns the document.
async fn send(guard: &Guard<Js>, path: &str, body: &str) -> Result<String, JsValue> {
    let init = RequestInit::new();
    init.set_method("POST");
    init.set_body(&body.into());
    let request = Request::new_with_str_and_init(path, &init)?;
    request.headers().set("Lock-Proof", guard.proof().unwrap_or_default())?;
    let response = Response::from(window().ok_or("no window")?.fetch_with_request(&request).await?);
    let text = response.text()?.await?.as_string().unwrap_or_default();
    if response.ok() { Ok(text) } else { Err(JsError::new(&text).into()) }
}
