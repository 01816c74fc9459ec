//! The arguments that select a command, deployments and operations.

use std::{env, path::PathBuf, process::ExitCode};

use anyhow::{Result, bail, ensure};
use libtest_mimic::{Arguments, Trial};

#[derive(Clone)]
pub(crate) struct Options {
    pub(crate) tenure: PathBuf,
    pub(crate) deployment: Option<String>,
    pub(crate) operation: Option<String>,
}

impl Options {
    pub(crate) fn parse(args: &[String]) -> Result<Self> {
        let tenure = env::current_exe()?.with_file_name("tenure");
        let mut options = Self { tenure, deployment: None, operation: None };
        for pair in args.chunks(2) {
            match pair {
                [flag, name] if flag == "--deployment" => options.deployment = Some(name.clone()),
                [flag, name] if flag == "--operation" => options.operation = Some(name.clone()),
                [flag, path] if flag == "--command" => options.tenure = path.into(),
                _ => bail!("[--deployment NAME] [--operation NAME] [--command PATH]"),
            }
        }
        Ok(options)
    }

    /// Tests the selected deployments, all at once: they wait most of the time.
    pub(crate) fn test_each<T: Copy + Send + 'static>(
        &self,
        all: &[(&'static str, T)],
        test: fn(&str, T, &Self) -> Result<()>,
    ) -> Result<ExitCode> {
        let chosen = choose(all, |(name, _)| name, self.deployment.as_deref())?;
        let trial = |(name, one)| {
            let options = self.clone();
            Trial::test(name, move || {
                test(name, one, &options).map_err(|e| format!("{e:#}").into())
            })
        };
        let threads = Arguments { test_threads: Some(chosen.len()), ..Arguments::default() };
        Ok(libtest_mimic::run(&threads, chosen.into_iter().map(trial).collect()).exit_code())
    }
}

/// Returns the one of `all` that `only` names, or all of them.
pub(crate) fn choose<T: Copy>(
    all: &[T],
    name: fn(T) -> &'static str,
    only: Option<&str>,
) -> Result<Vec<T>> {
    let Some(only) = only else { return Ok(all.to_vec()) };
    let chosen: Vec<_> = all.iter().copied().filter(|&one| name(one) == only).collect();
    let names: Vec<_> = all.iter().copied().map(name).collect();
    ensure!(!chosen.is_empty(), "there is no `{only}`: there are {}", names.join(", "));
    Ok(chosen)
}
