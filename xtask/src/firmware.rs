//! Builds the example firmware, measures its size, and runs it on an emulated microcontroller.

use std::{fmt::Write as _, fs, path::PathBuf};

use anyhow::{Context as _, Result, bail, ensure};

use crate::{
    c, lanes,
    report::Report,
    shell::{self, command, output, root, run, target},
    toolchain,
};

pub(crate) const TARGET: &str = "thumbv7m-none-eabi";

/// The bytes of flash that a lease, a fence and the Redis dialect may add to an empty program.
const MAX_FLASH: u64 = 28 * 1024;
/// The bytes of RAM that one lease may use.
const MAX_RAM: u64 = 528;

/// A program of `tests/system/firmware`.
struct Program {
    title: &'static str,
    file: &'static str,
    /// The scenario that runs it in QEMU.
    scenario: Option<&'static str>,
}

const PROGRAMS: &[Program] = &[
    Program { title: "A lease, a fence and the Redis dialect", file: "lease", scenario: None },
    Program {
        title: "Two locks over a serial line",
        file: "tenure-firmware",
        scenario: Some("serial"),
    },
    Program { title: "A lock over Ethernet", file: "ethernet", scenario: Some("ethernet") },
    Program { title: "The same with `defmt`", file: "ethernet-defmt", scenario: Some("defmt") },
    Program { title: "An election over Ethernet", file: "election", scenario: Some("election") },
];

/// The title of each share that the program `share` measures, and its cargo feature.
const SHARES: [(&str, &str); 2] =
    [("Tenure's own share with `run`", "run"), ("Tenure's own share with `run_with`", "run-with")];

/// Builds the programs, measures them, and runs them in QEMU against a real Redis.
pub(crate) fn steps(report: &mut Report) {
    report.step("firmware: build", build);
    report.step("firmware: flash and RAM", sizes);
    report.step("firmware: locks link no election code", elections_cost_nothing);
    report.step("firmware: locks and an election in QEMU", || run_scenarios().map(drop));
    report.step("firmware: Tenure's own share", || own_shares().map(|rows| print!("{rows}")));
}

/// Measures each program's stack, and its flash and RAM beyond an empty one, as Markdown tables.
/// The first table has no flash, because `budgets.tsv` has that of its rows.
pub(crate) fn flash(figures: &mut String) -> Result<()> {
    build()?;
    let empty = size("empty")?;
    let stacks = run_scenarios()?;

    writeln!(figures, "| Firmware | RAM, KiB | stack, KiB |\n|---|---|---|")?;
    figures.push_str(&own_shares()?);
    for (title, used) in c::firmware::TITLES.iter().zip(c::firmware::measure()?) {
        writeln!(figures, "| {title} | {:.1} | {:.1} |", kib(used.ram), kib(used.stack))?;
    }

    writeln!(figures, "\n| Program | flash, KiB | RAM, KiB | stack, KiB |\n|---|---|---|---|")?;
    for (Program { title, file, .. }, stack) in PROGRAMS.iter().zip(stacks) {
        let size = size(file)?;
        let flash = kib(size.flash - empty.flash);
        let ram = kib(size.ram - empty.ram);
        let stack = stack.map_or_else(|| "not run".into(), |bytes| format!("{:.1}", kib(bytes)));
        writeln!(figures, "| {title} | {flash:.1} | {ram:.1} | {stack} |")?;
    }
    print!("{figures}");
    Ok(())
}

/// Returns the title of each share, and the bytes of flash that Tenure adds in it.
pub(crate) fn flash_of_shares() -> Result<Vec<(&'static str, u64)>> {
    build()?;
    let without = size("share")?.flash;
    let mut shares = Vec::new();
    for (title, feature) in SHARES {
        shares.push((title, size(&format!("share-{feature}"))?.flash - without));
    }
    Ok(shares)
}

/// Returns table rows of the RAM and stack that Tenure adds to a program that already has an
/// executor, a clock and a link.
fn own_shares() -> Result<String> {
    let ram_without = size("share")?.ram;
    let stack_without = run_scenario("share", "share")?;
    let mut rows = String::new();
    for (title, feature) in SHARES {
        let file = format!("share-{feature}");
        let ram = kib(size(&file)?.ram - ram_without);
        let stack = kib(run_scenario("share", &file)? - stack_without);
        writeln!(rows, "| {title} | {ram:.1} | {stack:.1} |")?;
    }
    Ok(rows)
}

fn kib(bytes: u64) -> f64 {
    bytes as f64 / 1024.0
}

fn build() -> Result<()> {
    let build = |selection: &[&str]| {
        let mut cargo = toolchain::cargo("build", TARGET, "core");
        cargo.args(["--package", "tenure-firmware", "--profile", "firmware"]);
        cargo.args(selection).env("DEFMT_LOG", "info");
        run(cargo.env("CARGO_TARGET_DIR", target().join("cross")))
    };
    build(&["--bin=ethernet", "--features=defmt"])?;
    fs::copy(built("ethernet"), built("ethernet-defmt"))?;
    for (_, feature) in SHARES {
        build(&["--bin=share", "--features", feature])?;
        fs::copy(built("share"), built(&format!("share-{feature}")))?;
    }
    build(&["--bins"])
}

/// Runs all scenarios at once, since they mostly wait. Returns each program's bytes of stack.
fn run_scenarios() -> Result<Vec<Option<u64>>> {
    shell::build(&["tenure-firmware", "tenure"])?;
    let stacks = lanes::map(PROGRAMS.len(), PROGRAMS.iter(), |program| {
        program.scenario.map(|name| run_scenario(name, program.file).context(name)).transpose()
    });
    stacks.into_iter().collect()
}

/// Runs the firmware `file` in QEMU under the scenario `name`, and returns its bytes of stack.
fn run_scenario(name: &str, file: &str) -> Result<u64> {
    let mut host = command(target().join("debug/tenure-firmware"));
    let result = host.arg(name).arg(built(file)).output()?;
    let text = String::from_utf8([result.stdout, result.stderr].concat())?;
    println!("scenario {name}:\n{text}");
    shell::success(&host, result.status)?;
    let stack = text.lines().find_map(|line| line.strip_prefix("bytes of stack: "));
    Ok(stack.context("the stack was not reported")?.parse()?)
}

/// Checks that only the program `election` has the symbols and the scripts of elections.
fn elections_cost_nothing() -> Result<()> {
    let markers = ["election", &compact_script("proclaim.lua")?, &compact_script("look.lua")?];
    for Program { file, .. } in PROGRAMS {
        let image = fs::read(built(file))?;
        for marker in markers {
            let is_linked = memchr::memmem::find(&image, marker.as_bytes()).is_some();
            let verb = if is_linked { "contains" } else { "lacks" };
            ensure!(is_linked == (*file == "election"), "the program {file} {verb} {marker:?}");
        }
    }
    Ok(())
}

/// Returns a Redis script as firmware has it: without comment lines, blank lines and indentation.
fn compact_script(name: &str) -> Result<String> {
    let source = fs::read_to_string(root().join("adapters/dialects/src/redis").join(name))?;
    let lines = source.split_inclusive('\n').map(str::trim_start);
    Ok(lines.filter(|line| !line.starts_with("--")).collect())
}

fn sizes() -> Result<()> {
    let empty = size("empty")?;
    let lease = size("lease")?;
    let flash = lease.flash - empty.flash;
    let ram = lease.ram - empty.ram;
    println!(
        "a lease, a fence and the Redis dialect: {flash} bytes of flash; {MAX_FLASH} are allowed"
    );
    println!("one lease: {ram} bytes of RAM; {MAX_RAM} are allowed");
    ensure!(flash <= MAX_FLASH && ram <= MAX_RAM, "too large");
    Ok(())
}

struct Size {
    flash: u64,
    ram: u64,
}

fn size(program: &str) -> Result<Size> {
    let table = output(command("size").arg(built(program)))?;
    let numbers: Vec<u64> = table
        .lines()
        .nth(1)
        .into_iter()
        .flat_map(|line| line.split_whitespace().map_while(|word| word.parse().ok()))
        .collect();
    let [text, data, bss, ..] = numbers[..] else { bail!("cannot parse `size`'s output: {table}") };
    Ok(Size { flash: text + data, ram: data + bss })
}

fn built(program: &str) -> PathBuf {
    target().join("cross").join(TARGET).join("firmware").join(program)
}
