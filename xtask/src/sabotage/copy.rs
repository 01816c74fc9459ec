use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, bail};

use super::{
    manifest,
    mutant::{Mutant, Simulator},
    weave::{at_run_time, weave},
};
use crate::shell::{cargo, root, run, target};

/// What is copied: the machines and what judges them.
const MEMBERS: [&str; 4] =
    ["core", "adapters/dialects", "tests/verification/proof/monitor", "tests/verification/sim"];

/// What is copied for the simulator of shared locks.
const SHARING_MEMBERS: [&str; 6] = [
    "core",
    "adapters/dialects",
    "adapters/store",
    "adapters/support",
    "adapters/tokio",
    "tests/verification/sim-client",
];

/// Mutants are chosen at run time, so the core's `const fn`s and their callers lose that keyword.
const NOT_CONST: [&str; 3] = [
    "core/src",
    "adapters/dialects/src/endpoint/mod.rs",
    "adapters/dialects/src/redis/client/lock.rs",
];

/// The packages whose tests can kill a mutant.
pub(super) const CORE: &str = "tenure-core";
pub(super) const DIALECTS: &str = "tenure-dialects";

/// The file that both simulators compile.
const RANDOM: &str = "tests/verification/sim/src/random.rs";

/// The part of the etcd adapter that the simulator of shared locks compiles.
const ETCD_ATTEMPTS: &str = "adapters/etcd/src/attempts";

/// A small workspace with one simulator and all of its mutants.
pub(super) struct Copy {
    folder: PathBuf,
    pub(super) simulator: Simulator,
}

impl Copy {
    /// Not built yet.
    pub(super) fn prepare(simulator: Simulator, mutants: &[Mutant]) -> Result<Self> {
        let folder = match simulator {
            Simulator::Machines => "sabotage",
            Simulator::Sharing => "sabotage-sharing",
        };
        let copy = Self { folder: target().join(folder), simulator };
        let own: Vec<_> = mutants.iter().filter(|one| one.simulator == simulator).collect();
        copy.write(&own)?;
        Ok(copy)
    }

    pub(super) fn build(simulator: Simulator, mutants: &[Mutant]) -> Result<Self> {
        let copy = Self::prepare(simulator, mutants)?;
        run(&mut copy.cargo(["build", "--quiet", "--package", copy.package()]))?;
        if simulator == Simulator::Machines {
            run(copy.tests(CORE).args(["--quiet", "--no-run"]))?;
        }
        Ok(copy)
    }

    /// The simulator, for more arguments.
    pub(super) fn sim(&self) -> Command {
        Command::new(self.folder.join("target/debug").join(self.package()))
    }

    /// Returns the command for a package's integration tests.
    pub(super) fn tests(&self, package: &str) -> Command {
        self.cargo(["test", "--package", package, "--all-features", "--test=integration"])
    }

    fn cargo<'a>(&self, args: impl IntoIterator<Item = &'a str>) -> Command {
        let mut cargo = cargo(args);
        cargo.current_dir(&self.folder).env("CARGO_TARGET_DIR", self.folder.join("target"));
        // What was woven in need not be pretty.
        cargo.env("RUSTFLAGS", "--cap-lints=allow");
        cargo
    }

    const fn package(&self) -> &'static str {
        match self.simulator {
            Simulator::Machines => "tenure-sim",
            Simulator::Sharing => "tenure-sim-sharing",
        }
    }

    fn write(&self, mutants: &[&Mutant]) -> Result<()> {
        let machines = self.simulator == Simulator::Machines;
        let (members, mut files) = match self.simulator {
            Simulator::Machines => (&MEMBERS[..], Vec::new()),
            Simulator::Sharing => (&SHARING_MEMBERS[..], vec![PathBuf::from(RANDOM)]),
        };
        for member in members.iter().chain((!machines).then_some(&ETCD_ATTEMPTS)) {
            files_below(root(), Path::new(member), &mut files)?;
            self.remove_what_is_gone(Path::new(member))?;
        }
        if let Some(lost) = mutants.iter().find(|one| !files.contains(&one.file)) {
            bail!("mutant {}: {} is not a file that is copied", lost.name, lost.file.display());
        }
        for file in &files {
            let text = fs::read_to_string(root().join(file))
                .with_context(|| file.display().to_string())?;
            let here: Vec<_> = mutants.iter().copied().filter(|one| one.file == *file).collect();
            let mut text = weave(&text, &here)?;
            if machines && NOT_CONST.iter().any(|path| file.starts_with(path)) {
                text = at_run_time(&text);
            }
            if file == Path::new("adapters/tokio/Cargo.toml") {
                text = manifest::without_stores(&text)?;
            }
            let manifest = file.ends_with("Cargo.toml");
            self.put(file, &if manifest { manifest::with_switch(&text)? } else { text })?;
        }
        let workspace = fs::read_to_string(root().join("Cargo.toml"))?;
        self.put(Path::new("Cargo.toml"), &manifest::of_workspace(&workspace, members)?)?;
        self.put(Path::new("Cargo.lock"), &fs::read_to_string(root().join("Cargo.lock"))?)?;
        self.put(&Path::new(manifest::SWITCH).join("Cargo.toml"), manifest::OF_SWITCH)?;
        let switch = include_str!("../../../tests/verification/mutants/switch.rs");
        self.put(&Path::new(manifest::SWITCH).join("src/lib.rs"), switch)
    }

    /// Writes what is not there already, so that only what changed is built again.
    fn put(&self, file: &Path, text: &str) -> Result<()> {
        let file = self.folder.join(file);
        if fs::read_to_string(&file).is_ok_and(|there| there == text) {
            return Ok(());
        }
        fs::create_dir_all(file.parent().context("a file lies in a folder")?)?;
        Ok(fs::write(file, text)?)
    }

    fn remove_what_is_gone(&self, member: &Path) -> Result<()> {
        let mut files = Vec::new();
        if self.folder.join(member).exists() {
            files_below(&self.folder, member, &mut files)?;
        }
        for gone in files.iter().filter(|file| !root().join(file).exists()) {
            fs::remove_file(self.folder.join(gone))?;
        }
        Ok(())
    }
}

/// Every file below a folder, from `base`.
fn files_below(base: &Path, folder: &Path, files: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(base.join(folder)).with_context(|| folder.display().to_string())? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            files_below(base, &path, files)?;
        } else {
            files.push(path);
        }
    }
    Ok(())
}
