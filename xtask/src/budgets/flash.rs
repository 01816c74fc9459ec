//! Measures the flash that a lock takes on a Cortex-M3, in Rust and in C.

use anyhow::Result;

use super::{
    table::Row,
    tools::{rustc, version},
};
use crate::{c, firmware, shell::command};

pub(super) const GROUP: &str = "Firmware";
const UNIT: &str = "bytes of flash";

pub(super) fn measure() -> Result<Vec<Row>> {
    let mut rows = Vec::new();

    let tools = rustc(firmware::TARGET)?;
    for (title, bytes) in firmware::flash_of_shares()? {
        rows.push(Row::size(GROUP, title, UNIT, bytes, &tools));
    }

    let gcc = version("arm-none-eabi-gcc", command("arm-none-eabi-gcc"))?;
    let tools = format!("{tools}, {gcc}");
    for (title, bytes) in c::firmware::TITLES.into_iter().zip(c::firmware::flash()?) {
        rows.push(Row::size(GROUP, title, UNIT, bytes, &tools));
    }
    Ok(rows)
}
