//! Builds the example firmware, measures its size, and runs it on an emulated microcontroller.

use std::{fmt::Write as _, fs, path::PathBuf};

use anyhow::{Context as _, Result, bail, ensure};

use crate::{
    c,
    cross::Compiler,
    lanes,
    report::Report,
    shell::{self, command, output, root, run, target},
};

const TARGET: &str = "thumbv7m-none-eabi";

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

/// The runner's methods whose cost the program `share` measures, and the cargo feature for each.
const SHARES: [(&str, &str); 2] = [("run", "run"), ("run_with", "run-with")];

/// Builds the programs, measures them, and runs them in QEMU against a real Redis.
pub(crate) fn steps(report: &mut Report, compiler: Compiler) {
    report.step("firmware: build", || build(compiler));
    report.step("firmware: flash and RAM", sizes);
    report.step("firmware: locks link no election code", elections_cost_nothing);
    report.step("firmware: locks and an election in QEMU", || run_scenarios().map(drop));
    report.step("firmware: Tenure's own share", || own_shares().map(|rows| print!("{rows}")));
}

/// Measures each program's stack, and its flash and RAM beyond an empty one, as a Markdown table.
pub(crate) fn flash(figures: &mut String) -> Result<()> {
    build(Compiler::find())?;
    let empty = size("empty")?;
    let stacks = run_scenarios()?;

    writeln!(figures, "| Program | flash, KiB | RAM, KiB | stack, KiB |")?;
    writeln!(figures, "|---|---|---|---|")?;
    figures.push_str(&own_shares()?);
    for (Program { title, file, .. }, stack) in PROGRAMS.iter().zip(stacks) {
        let size = size(file)?;
        let flash = kib(size.flash - empty.flash);
        let ram = kib(size.ram - empty.ram);
        let stack = stack.map_or_else(|| "not run".into(), |bytes| format!("{:.1}", kib(bytes)));
        writeln!(figures, "| {title} | {flash:.1} | {ram:.1} | {stack} |")?;
    }

    let titles = ["A lock in C", "**Tenure's own share** of that"];
    for (title, used) in titles.iter().zip(c::firmware::measure(Compiler::find())?) {
        let [flash, ram, stack] = [used.flash, used.ram, used.stack].map(kib);
        writeln!(figures, "| {title} | {flash:.1} | {ram:.1} | {stack:.1} |")?;
    }
    print!("{figures}");
    Ok(())
}

/// Returns table rows of what Tenure adds to a program that already has an executor, a clock and a
/// link.
fn own_shares() -> Result<String> {
    let measure = |file: &str| -> Result<_> {
        let Size { flash, ram } = size(file)?;
        Ok([flash, ram, run_scenario("share", file)?].map(kib))
    };
    let without = measure("share")?;
    let mut rows = String::new();
    for (method, feature) in SHARES {
        let with = measure(&format!("share-{feature}"))?;

        // Subtract the flash, RAM and stack of the same program without Tenure.
        let [flash, ram, stack] = [0, 1, 2].map(|column| with[column] - without[column]);
        writeln!(
            rows,
            "| **Tenure's own share** with `{method}` | {flash:.1} | {ram:.1} | {stack:.1} |"
        )?;
    }
    Ok(rows)
}

fn kib(bytes: u64) -> f64 {
    bytes as f64 / 1024.0
}

fn build(compiler: Compiler) -> Result<()> {
    let build = |selection: &[&str]| {
        let mut cargo = compiler.cargo();
        cargo.args(["--package", "tenure-firmware", "--target", TARGET, "--locked"]);
        cargo.args(["--profile", "firmware"]).args(selection).env("DEFMT_LOG", "info");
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
    let script = |name| fs::read_to_string(root().join("adapters/dialects/src/redis").join(name));
    let markers = ["election", &script("proclaim.lua")?, &script("look.lua")?];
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
