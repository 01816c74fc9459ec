//! Builds the release archive of the [C kit](crate::c::kit), and tests it as its users would use it.

mod newcomer;

use std::{ops::RangeInclusive, path::Path};

use anyhow::Result;

use crate::{
    c::kit::{lwip, processors, programs},
    dist, drivers,
    report::Report,
    shell::{command, target},
};

const DRIVER_SEEDS: RangeInclusive<u32> = 1..=10;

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
    step("tenure-driver-check", passes_the_driver_check);
}

fn passes_the_driver_check(kit: &Path) -> Result<()> {
    let driver = programs::compile(kit, "driver", &["driver.c"])?;
    drivers::passes("the C kit", &command(driver), DRIVER_SEEDS)
}
