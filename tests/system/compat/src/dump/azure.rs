//! Blob Storage, Table Storage and Cosmos DB, through their REST APIs. `tenure-azure` only signs
//! and sends the requests.

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use http::Request;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use regex::Regex;
use serde_json::Value;
use tenure_azure::{
    Answer, Link,
    storage::{Account, Service, ServiceRequest},
};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/');

/// Lists each blob's content, type, metadata and lease state.
pub(crate) async fn blobs(url: &str) -> Result<Vec<String>> {
    let (account, container) = Account::parse(Service::Blob, url, None)?;
    let list = get(&account, &format!("/{container}"), "restype=container&comp=list", "").await?;
    let mut lines = Vec::new();
    for found in Regex::new("<Name>([^<]*)</Name>")?.captures_iter(str::from_utf8(&list.body)?) {
        let name = found[1].replace("&apos;", "'");
        let path = format!("/{container}/{}", utf8_percent_encode(&name, ESCAPED));
        let blob = get(&account, &path, "", "").await?;
        lines.push(format!("{name} = {}", blob.body.escape_ascii()));
        let kept = ["x-ms-meta-", "x-ms-lease-state", "x-ms-lease-duration", "x-ms-blob-type"];
        let headers = blob.headers.lines().filter(|line| kept.iter().any(|k| line.starts_with(k)));
        lines.extend(headers.map(|header| format!("{name} {header}")));
    }
    Ok(lines)
}

/// Lists each property of each entity.
pub(crate) async fn entities(url: &str) -> Result<Vec<String>> {
    let (account, table) = Account::parse(Service::Table, url, None)?;
    let accept = "accept: application/json;odata=minimalmetadata";
    fields(&get(&account, &format!("/{table}()"), "", accept).await?, "value", "PartitionKey")
}

/// Lists each field of each item, and the container's partition key.
pub(crate) async fn items(port: u16) -> Result<Vec<String>> {
    let link = Link::new(&format!("127.0.0.1:{port}"), false)?;
    let get = async |path| anyhow::Ok(link.ask(Request::get(path).body(Bytes::new())?).await?);
    let mut lines = fields(&get("/dbs/tenure/colls/locks/docs").await?, "Documents", "id")?;
    let container: Value = serde_json::from_slice(&get("/dbs/tenure/colls/locks").await?.body)?;
    lines.push(format!("partition key {}", container["partitionKey"]["paths"]));
    Ok(lines)
}

async fn get(account: &Account, path: &str, query: &str, header: &str) -> Result<Answer> {
    let headers = format!("x-ms-version: 2021-12-02\n{header}");
    let request =
        ServiceRequest { method: "GET", path, query, headers: &headers, body: Bytes::new() };
    let answer = account.ask(request).await?;
    ensure!(answer.status == 200, "GET {path}: {answer:?}");
    Ok(answer)
}

/// Lists the fields of the records in the array `list`, except those that the server adds.
fn fields(answer: &Answer, list: &str, id: &str) -> Result<Vec<String>> {
    let body: Value = serde_json::from_slice(&answer.body)?;
    let mut lines = Vec::new();
    for record in body[list].as_array().with_context(|| format!("no records in {body}"))? {
        for (name, value) in record.as_object().context("a record is not an object")? {
            if name != id && !["_", "odata.", "Timestamp"].iter().any(|own| name.starts_with(own)) {
                lines.push(format!("{} {name} = {value}", record[id]));
            }
        }
    }
    Ok(lines)
}
