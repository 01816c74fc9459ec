//! Checks whether the API server is new enough to *stamp* each renewal, that is, to update the
//! Lease's time in `managedFields`. The store derives a Lease's age from that time.

use http::Method;
use serde_json::Value;
use tenure_store::Finding;

use crate::api::Api;

/// The first version that moves the time in `managedFields` when only a field's value changes. See
/// <https://github.com/kubernetes/kubernetes/issues/109576>.
const STAMPS_RENEWALS: (u32, u32) = (1, 25);

/// Checks that the server is known to stamp each renewal, so that the stamp gives a Lease's age.
pub(crate) async fn check_stamps(api: &Api) -> Result<(), Finding> {
    let answer = api.client.background_with_timeout(api.send(Method::GET, "/version", None)).await;
    let body = answer.ok().filter(|it| it.response.status == 200).map(|it| it.body);
    let cause = match body.as_ref().and_then(parse) {
        Some(version) if version >= STAMPS_RENEWALS => return Ok(()),
        Some((major, minor)) => format!("the API server has version {major}.{minor}"),
        None => "the API server's version cannot be read from /version".to_owned(),
    };
    Err(Finding::new(format!(
        "{cause}, and before 1.25 a Lease's age is unknown, so only a client that waits for a \
         whole TTL reclaims a dead holder's lock: wait that long, or use 1.25 or later and allow \
         GET /version"
    )))
}

/// Returns the major and minor version in a response of `/version`. Managed clusters report a minor
/// version such as `24+`, and some builds report only `gitVersion`.
fn parse(body: &Value) -> Option<(u32, u32)> {
    let number = |text: &str| text.split(|it: char| !it.is_ascii_digit()).next()?.parse().ok();
    let pair = |major, minor| number(major).zip(number(minor));
    let fields = body["major"].as_str().zip(body["minor"].as_str());
    fields.and_then(|(major, minor)| pair(major, minor)).or_else(|| {
        let (major, minor) = body["gitVersion"].as_str()?.strip_prefix('v')?.split_once('.')?;
        pair(major, minor)
    })
}
