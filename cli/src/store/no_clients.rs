//! In place of `clients`, in a program that was built for file stores alone.

use std::sync::Arc;

use tenure::{ConnectError, Store};

use crate::scheme::Kind;

impl Kind {
    pub(crate) async fn connect(self, _url: &str) -> Result<Arc<dyn Store>, ConnectError> {
        Err(left_out())
    }

    pub(crate) async fn init(self, _url: &str) -> Result<(), ConnectError> {
        Err(left_out())
    }
}

fn left_out() -> ConnectError {
    ConnectError::Invalid(
        "this program was built for file stores alone: build it without `--no-default-features`"
            .to_owned(),
    )
}
