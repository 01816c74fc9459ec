use std::{
    fs,
    io::{ErrorKind, Write as _},
    path::{Path, PathBuf},
};

use anyhow::Result;
use tenure::{Token, file::FileFence};
use tokio::task::spawn_blocking;

use super::{NAME, Register, RegisterFuture};

/// Returns a register that is a file in `folder`.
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
    fn read(&mut self, token: Token) -> RegisterFuture<'_, String> {
        let fence = self.fence.clone();
        let path = self.path.clone();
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
    fn write<'a>(&'a mut self, token: Token, text: &'a str) -> RegisterFuture<'a, ()> {
        let fence = self.fence.clone();
        let text = text.to_owned();
        Box::pin(async move {
            let write = move || fence.write(token, |file| file.write_all(text.as_bytes()));
            Ok(spawn_blocking(write).await??)
        })
    }
}
