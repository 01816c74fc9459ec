use std::fmt::Display;

use serde_json::json;
use tenure_azure::{Answer, storage::ServiceRequest};
use tenure_store::ConnectError;
use tenure_support::record::Backend as _;

use crate::collection::Collection;

/// Creates the URL's database and container, or its table, unless they exist. Requires the account
/// key.
///
/// # Errors
///
/// [`ConnectError::Invalid`] if the URL is malformed; [`ConnectError::Unreachable`] if the service
/// does not respond or refuses the request.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let collection = Collection::parse(url, None)?;
    // 409 means that it already exists.
    let check_created = |answer: Answer| match answer.status {
        201 | 204 | 409 => Ok(()),
        _ => Err(ConnectError::Unreachable(collection.unexpected(&answer))),
    };
    match &collection {
        Collection::Cosmos { account, database, container } => {
            let headers: &(dyn Display + Sync) =
                &"x-ms-version: 2018-12-31\ncontent-type: application/json";
            let partition = json!({ "paths": ["/id"], "kind": "Hash", "version": 2 });
            for (path, properties) in [
                ("/dbs", json!({ "id": database })),
                (
                    &*format!("/dbs/{database}/colls"),
                    json!({ "id": container, "partitionKey": partition }),
                ),
            ] {
                let request = account.ask("POST", path, headers, properties.to_string());
                let answer =
                    collection.background(request).await.map_err(ConnectError::Unreachable)?;
                check_created(answer)?;
            }
            Ok(())
        }
        Collection::Table { account, table } => {
            let headers = &"x-ms-version: 2020-12-06\ncontent-type: application/json\n\
                            dataserviceversion: 3.0;NetFx\nmaxdataserviceversion: 3.0;NetFx\n\
                            accept: application/json;odata=nometadata\nprefer: return-no-content";
            let body = json!({ "TableName": table }).to_string().into();
            let request =
                ServiceRequest { method: "POST", path: "/Tables", query: "", headers, body };
            let answer = collection.background(account.ask(request)).await;
            check_created(answer.map_err(ConnectError::Unreachable)?)
        }
    }
}
