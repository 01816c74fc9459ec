use anyhow::{Result, ensure};
use tenure::{Token, azure_blob::AzureBlobStore};
use tenure_azure::storage::{Account, Service, ServiceRequest};

use super::{NAME, Register, RegisterFuture};

/// The blob's size in bytes. The text is padded with zeros, so that a write replaces all of it.
const SIZE: usize = 128 << 10;

/// Creates the page blob in the container at this URL.
pub(crate) async fn prepare(url: &str) -> Result<()> {
    let blank = format!("x-ms-blob-type: PageBlob\nx-ms-blob-content-length: {SIZE}");
    request(url, "PUT", &blank).await.map(drop)
}

/// Returns a register that is a page blob in the store's container, which is at `url`.
pub(crate) fn register(store: AzureBlobStore, url: String) -> impl Register {
    Pages { store, url }
}

struct Pages {
    store: AzureBlobStore,
    url: String,
}

impl Register for Pages {
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        Box::pin(async move {
            self.store.install_pages(NAME, token).await?;
            let padded = request(&self.url, "GET", "").await?;
            Ok(padded.split('\0').next().unwrap_or_default().to_owned())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        Box::pin(async move {
            assert!(text.len() <= SIZE, "the blob is too small for so long a run");
            let mut pages = vec![0; SIZE];
            pages[..text.len()].copy_from_slice(text.as_bytes());
            Ok(self.store.write_pages(NAME, token, 0, pages).await?)
        })
    }
}

/// Sends a request for the blob, and returns the response's body.
async fn request(url: &str, method: &str, headers: &str) -> Result<String> {
    let (account, container) = Account::parse(Service::Blob, url, None)?;
    let path = &format!("/{container}/{NAME}");
    let headers = &format!("x-ms-version: 2021-12-02\n{headers}");
    let answer =
        account.ask(ServiceRequest { method, path, query: "", headers, body: "".into() }).await?;
    ensure!(answer.status < 300, "{method} {path}: {}", answer.status);
    Ok(String::from_utf8(answer.body.to_vec())?)
}
