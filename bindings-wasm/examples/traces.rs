//! Writes the traces of `tests/vectors` to one JSON file, which `tests/vectors.test.mjs` replays:
//! `traces FILE`.

use std::{env, fs, path::Path};

use anyhow::{Context as _, Result};
use postcard::from_bytes;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tenure_core::{Input, Instant, LeaseConfig, Output, QuorumInput, QuorumOutput};

fn main() -> Result<()> {
    let file = env::args().nth(1).context("usage: traces FILE")?;
    let lease = traces::<Input, Output>("lease")?;
    let quorum = traces::<QuorumInput, QuorumOutput>("quorum")?;
    Ok(fs::write(file, json!({ "lease": lease, "quorum": quorum }).to_string())?)
}

/// The fields of a trace, as `tests/vectors/README.md` lists them.
type Trace<I, O> = (u8, u8, LeaseConfig, u32, Vec<(Instant, I, Vec<O>)>);

fn traces<I, O>(folder: &str) -> Result<Vec<Value>>
where
    Trace<I, O>: DeserializeOwned + Serialize,
{
    let files =
        fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/vectors").join(folder))?;
    files.map(|file| Ok(json!(from_bytes::<Trace<I, O>>(&fs::read(file?.path())?)?))).collect()
}
