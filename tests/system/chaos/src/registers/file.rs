use std::{
    fs,
    io::{ErrorKind, Write as _},
    path::{Path, PathBuf},
};

use anyhow::Result;
use tenure::{Token, file::FileFence};
use tokio::task::spawn_blocking;

use super::{Doing, NAME, Register};

/// The register in this folder.
pub(crate) fn register(folder: &str) -> Result<impl Register + use<>> {
    let path = Path::new(folder).join(NAME);
    Ok(File { fence: FileFence::beside(&path)?, path })
}

struct File {
    fence: FileFence,
    path: PathBuf,
}

impl Register for File {
    #[expect(clippy::disallowed_methods, reason = "this test does not fork")]
    fn read(&mut self, token: Token) -> Doing<'_, String> {
        let (fence, path) = (self.fence.clone(), self.path.clone());
        Box::pin(async move {
            spawn_blocking(move || {
                fence.install(token)?;
                match fs::read_to_string(path) {
                    Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
                    read => Ok(read?),
                }
            })
            .await?
        })
    }

    #[expect(clippy::disallowed_methods, reason = "this test does not fork")]
    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> Doing<'a, ()> {
        let (fence, text) = (self.fence.clone(), text.to_owned());
        Box::pin(async move {
            let write = move || fence.write(token, |file| file.write_all(text.as_bytes()));
            Ok(spawn_blocking(write).await??)
        })
    }
}
