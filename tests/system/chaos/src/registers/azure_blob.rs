use anyhow::{Result, ensure};
use tenure::{Token, azure_blob::AzureBlobStore};
use tenure_azure::storage::{Account, Asked, Service};

use super::{Doing, NAME, Register};

/// In bytes. The text is filled up with zeros, so that a write replaces all of it.
const SIZE: usize = 128 << 10;

/// Creates the page blob in the container at this URL.
pub(crate) async fn prepare(url: &str) -> Result<()> {
    let blank = format!("x-ms-blob-type: PageBlob\nx-ms-blob-content-length: {SIZE}");
    ask(url, "PUT", &blank).await.map(drop)
}

/// The register as a page blob in the container of this store, which is at this URL.
pub(crate) fn register(store: AzureBlobStore, url: String) -> impl Register {
    Pages { store, url }
}

struct Pages {
    store: AzureBlobStore,
    url: String,
}

impl Register for Pages {
    fn read(&mut self, token: Token) -> Doing<'_, String> {
        Box::pin(async move {
            self.store.install_pages(NAME, token).await?;
            Ok(ask(&self.url, "GET", "").await?.split('\0').next().unwrap_or_default().to_owned())
        })
    }

    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> Doing<'a, ()> {
        Box::pin(async move {
            assert!(text.len() <= SIZE, "the blob is too small for so long a run");
            let mut pages = vec![0; SIZE];
            pages[..text.len()].copy_from_slice(text.as_bytes());
            Ok(self.store.write_pages(NAME, token, 0, pages).await?)
        })
    }
}

/// The body of the answer to a request about the blob.
async fn ask(url: &str, method: &str, headers: &str) -> Result<String> {
    let (account, container) = Account::parse(Service::Blob, url, None)?;
    let path = &format!("/{container}/{NAME}");
    let headers = &format!("x-ms-version: 2021-12-02\n{headers}");
    let answer = account.ask(Asked { method, path, query: "", headers, body: "".into() }).await?;
    ensure!(answer.status < 300, "{method} {path}: {}", answer.status);
    Ok(String::from_utf8(answer.body.to_vec())?)
}
