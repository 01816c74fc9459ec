//! Measures the bundles of the npm package, which must be built and installed.

use anyhow::Result;
use serde::Deserialize;

use super::{
    table::Row,
    tools::{rustc, version},
};
use crate::{
    cross::WASM,
    shell::{command, output},
};

const ENTRY_POINTS: &str = "Entry point";
const EXAMPLES: &str = "Example";
pub(super) const GROUPS: [&str; 2] = [ENTRY_POINTS, EXAMPLES];

/// What `bundles.mjs` prints: each bundle's name and bytes, and the versions of Node's tools.
#[derive(Deserialize)]
struct Bundles {
    entry_points: Vec<(String, u64)>,
    examples: Vec<(String, u64)>,
    tools: Vec<String>,
}

pub(super) fn measure() -> Result<Vec<Row>> {
    let printed = output(command("node").arg("bindings-wasm/tests/budgets/bundles.mjs"))?;
    let bundles: Bundles = serde_json::from_str(&printed)?;

    let mut tools = vec![rustc(WASM)?, version("wasm-opt", command("wasm-opt"))?];
    tools.extend(bundles.tools);
    let tools = tools.join(", ");

    let mut rows = Vec::new();
    for (group, sizes) in [(ENTRY_POINTS, bundles.entry_points), (EXAMPLES, bundles.examples)] {
        for (name, bytes) in sizes {
            rows.push(Row::size(group, &name, "bytes, gzipped", bytes, &tools));
        }
    }
    Ok(rows)
}
