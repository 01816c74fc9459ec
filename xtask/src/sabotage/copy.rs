//! Writes and builds a copy of the code that contains the mutants.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, bail};

use super::{
    manifest,
    mutant::{Mutant, Simulator},
    weave::{remove_const, weave},
};
use crate::shell::{cargo, root, run, target};

/// The members to copy for the main simulator: the state machines, their monitor and the simulator.
const MEMBERS: [&str; 5] = [
    "core",
    "adapters/dialects",
    "adapters/fenced",
    "tests/verification/proof/monitor",
    "tests/verification/sim",
];

/// The members to copy for the simulator of shared locks.
const SHARING_MEMBERS: [&str; 7] = [
    "core",
    "adapters/dialects",
    "adapters/fenced",
    "adapters/store",
    "adapters/support",
    "adapters/tokio",
    "tests/verification/sim-client",
];

/// The paths in which `const fn`s become plain `fn`s, because mutants are chosen at run time. They
/// are the core, and the callers of its `const fn`s.
const NOT_CONST: [&str; 3] = [
    "core/src",
    "adapters/dialects/src/endpoint/mod.rs",
    "adapters/dialects/src/redis/client/lock.rs",
];

/// The packages whose tests can kill a mutant.
pub(super) const CORE: &str = "tenure-core";
pub(super) const DIALECTS: &str = "tenure-dialects";
pub(super) const FENCED: &str = "tenure-fenced";

/// The file that both simulators compile.
const RANDOM: &str = "tests/verification/sim/src/random.rs";

/// The part of the etcd adapter that the simulator of shared locks compiles.
const ETCD_ATTEMPTS: &str = "adapters/stores/etcd/src/attempts";

/// A small workspace with one simulator and all of its mutants.
pub(super) struct MutatedCopy {
    folder: PathBuf,
    pub(super) simulator: Simulator,
}

impl MutatedCopy {
    /// Writes the copy without building it.
    pub(super) fn prepare(simulator: Simulator, mutants: &[Mutant]) -> Result<Self> {
        let folder = match simulator {
            Simulator::Machines => "sabotage",
            Simulator::Sharing => "sabotage-sharing",
        };
        let copy = Self { folder: target().join(folder), simulator };
        let own: Vec<_> = mutants.iter().filter(|mutant| mutant.simulator == simulator).collect();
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

    /// Returns the command that runs the simulator.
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
        // The inserted code causes warnings, which do not matter here.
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
        let files = self.collect_sources()?;
        if let Some(lost) = mutants.iter().find(|mutant| !files.contains(&mutant.file)) {
            bail!("mutant {}: {} is not a file that is copied", lost.name, lost.file.display());
        }
        for file in &files {
            self.write_source(file, mutants)?;
        }
        self.write_workspace()
    }

    const fn members(&self) -> &'static [&'static str] {
        match self.simulator {
            Simulator::Machines => &MEMBERS,
            Simulator::Sharing => &SHARING_MEMBERS,
        }
    }

    /// Lists the files to copy, and removes those of an earlier copy that no longer exist.
    fn collect_sources(&self) -> Result<Vec<PathBuf>> {
        let mut folders = self.members().to_vec();
        let mut files = Vec::new();
        if self.simulator == Simulator::Sharing {
            folders.push(ETCD_ATTEMPTS);
            files.push(PathBuf::from(RANDOM));
        }
        for folder in folders {
            files_below(root(), Path::new(folder), &mut files)?;
            self.remove_deleted_files(Path::new(folder))?;
        }
        Ok(files)
    }

    /// Copies one file, with its mutants inserted.
    fn write_source(&self, file: &Path, mutants: &[&Mutant]) -> Result<()> {
        let original =
            fs::read_to_string(root().join(file)).with_context(|| file.display().to_string())?;
        let own: Vec<_> = mutants.iter().copied().filter(|mutant| mutant.file == file).collect();
        let mut text = weave(&original, &own)?;

        let needs_run_time = NOT_CONST.iter().any(|path| file.starts_with(path));
        if self.simulator == Simulator::Machines && needs_run_time {
            text = remove_const(&text);
        }
        if file == Path::new("adapters/tokio/Cargo.toml") {
            text = manifest::without_stores(&text)?;
        }
        if file.ends_with("Cargo.toml") {
            text = manifest::with_switch(&text)?;
        }
        self.write_file(file, &text)
    }

    /// Writes the workspace's manifest and lock file, and the switch crate.
    fn write_workspace(&self) -> Result<()> {
        let workspace = fs::read_to_string(root().join("Cargo.toml"))?;
        let workspace = manifest::of_workspace(&workspace, self.members())?;
        self.write_file(Path::new("Cargo.toml"), &workspace)?;
        self.write_file(Path::new("Cargo.lock"), &fs::read_to_string(root().join("Cargo.lock"))?)?;

        let switch = Path::new(manifest::SWITCH);
        let source = include_str!("../../../tests/verification/mutants/switch.rs");
        self.write_file(&switch.join("Cargo.toml"), manifest::SWITCH_MANIFEST)?;
        self.write_file(&switch.join("src/lib.rs"), source)
    }

    /// Writes a file unless it is unchanged, so that Cargo rebuilds only what has changed.
    fn write_file(&self, file: &Path, text: &str) -> Result<()> {
        let file = self.folder.join(file);
        if fs::read_to_string(&file).is_ok_and(|existing| existing == text) {
            return Ok(());
        }
        fs::create_dir_all(file.parent().context("the file has no parent folder")?)?;
        Ok(fs::write(file, text)?)
    }

    fn remove_deleted_files(&self, folder: &Path) -> Result<()> {
        let mut files = Vec::new();
        if self.folder.join(folder).exists() {
            files_below(&self.folder, folder, &mut files)?;
        }
        for deleted in files.iter().filter(|file| !root().join(file).exists()) {
            fs::remove_file(self.folder.join(deleted))?;
        }
        Ok(())
    }
}

/// Appends every file below `folder` to `files`. All paths are relative to `base`.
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
