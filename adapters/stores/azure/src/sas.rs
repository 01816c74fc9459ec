//! The query of a storage address: a shared access signature (SAS), and `connect_timeout`.

use std::time::Duration;

use tenure_store::{ConnectError, Finding, Secret, StoreUrl, UrlOptions};
use tenure_support::connecting;

const SUPPORTED: &str = "the fields of a shared access signature";

/// The fields of account, service and user delegation signatures, other than `sig`.
const FIELDS: &str = "sv ss srt sp se st sip spr sr si sdd ses skoid sktid skt ske sks skv saoid \
                      suoid scid skdutid sduoid srh srq rscc rscd rsce rscl rsct tn spk srk epk \
                      erk api-version timeout";

/// Options with which Azure's clients select an operation, a resource or a protocol.
const SELECTORS: &str = "comp restype snapshot versionid container containername table tablename \
                         account accountname accountkey endpoint endpointsuffix blobendpoint \
                         tableendpoint domain storage_domain protocol defaultendpointsprotocol \
                         http https";

/// Removes `connect_timeout` from `url`, because the rest of the query is sent as it is written.
pub(crate) fn split_connect_timeout(url: Secret) -> Result<(Secret, Duration), ConnectError> {
    let Some((base, query)) = url.expose().split_once('?') else {
        return Ok((url, connecting::TIMEOUT));
    };
    let (timeouts, rest): (Vec<_>, Vec<_>) =
        query.split('&').partition(|option| option.starts_with("connect_timeout="));
    let mut parsed = StoreUrl::parse(&format!("azure://account?{}", timeouts.join("&")))
        .map_err(|error| error.for_store("Azure Storage", "connect_timeout=SECONDS"))?;
    let limit = connecting::take_timeout(parsed.options())?;
    let url = if rest.is_empty() { base.into() } else { format!("{base}?{}", rest.join("&")) };
    Ok((Secret::new(url), limit))
}

/// Checks that the query is a signature and has none of the [`SELECTORS`]. Returns a warning for
/// each unknown option. Unknown options are still sent, because Azure adds fields over time.
pub(crate) fn check_options(options: &mut UrlOptions) -> Result<Vec<Finding>, ConnectError> {
    options.lowercase_names();
    if options.take_secret("sig").is_none() {
        let cause = "the query is not a shared access signature, because it has no `sig`";
        options
            .refuse_rest(SUPPORTED)
            .map_err(|e| ConnectError::Invalid(format!("{cause}: {e}")))?;
        return Err(ConnectError::Invalid(cause.to_owned()));
    }

    // `take_secret` removes an option, so only the unknown ones are left at the end.
    for field in FIELDS.split(' ') {
        options.take_secret(field);
    }
    if let Some(name) = SELECTORS.split(' ').find(|name| options.take_secret(name).is_some()) {
        return Err(ConnectError::Invalid(format!(
            "the URL option `{name}` is not supported; supported options: {SUPPORTED}"
        )));
    }
    options.ignore_rest(SUPPORTED)
}
