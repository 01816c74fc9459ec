//! Builds the release archive of the C kit, and tests it.
//!
//! The *kit* (`bindings-c/kit`) is a Redis lock for C projects without Rust: a few C sources, and a
//! prebuilt object file for each processor.

pub(crate) mod files;
pub(super) mod lwip;
mod newcomer;
mod object;
pub(crate) mod processors;
pub(super) mod programs;

use std::path::Path;

use anyhow::Result;

use crate::{dist, report::Report, shell::target};

pub(crate) fn steps(report: &mut Report) {
    let kit = target().join("c-kit/unpacked");
    let is_built = report.passes(|report| {
        report.step("C kit: the archive", || dist::build_and_unpack_kit(&kit));
    });
    if !is_built {
        return;
    }

    let mut step = |name, test: fn(&Path) -> Result<()>| {
        report.step(&format!("C kit: {name}"), || test(&kit));
    };
    step("each object exports only the lock, and links", processors::link_each);
    step("the socket port calls lwIP, and reads its errno", |_| {
        lwip::compile_with_each_errno(lwip::NEWLIB)
    });
    step("the README's program, without Rust", newcomer::follow_readme);
    step("faults under ASan and UBSan", programs::behaves_with_its_object);
    step("tenure-driver-check", programs::passes_the_driver_check);
}
