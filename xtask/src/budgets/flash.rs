//! Measures the flash that a lock takes on a Cortex-M3, in Rust and in C.

use anyhow::Result;

use super::{
    table::Row,
    tools::{rustc, version},
};
use crate::{
    c,
    cross::{self, Compiler},
    firmware,
    shell::command,
};

pub(super) const GROUP: &str = "Firmware";
const UNIT: &str = "bytes of flash";

pub(super) fn measure() -> Result<Vec<Row>> {
    let compiler = Compiler::find();
    let mut rows = Vec::new();

    let tools = rustc(compiler.rustc(), compiler == Compiler::Rustup)?;
    for (title, bytes) in firmware::flash_of_shares(compiler)? {
        rows.push(Row::size(GROUP, title, UNIT, bytes, &tools));
    }

    let kit_compiler = c::kit::object::rustc(firmware::TARGET)?;
    let kit_rustc = rustc(kit_compiler, cross::has_target(firmware::TARGET))?;
    let gcc = version("arm-none-eabi-gcc", command("arm-none-eabi-gcc"))?;
    let tools = format!("{kit_rustc}, {gcc}");
    for (title, bytes) in c::firmware::TITLES.into_iter().zip(c::firmware::flash(compiler)?) {
        rows.push(Row::size(GROUP, title, UNIT, bytes, &tools));
    }
    Ok(rows)
}
