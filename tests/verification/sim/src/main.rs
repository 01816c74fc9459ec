//! The simulator's command line: runs many seeds, or prints, draws or shrinks one.

use std::{
    collections::BTreeMap,
    fs, io,
    ops::Range,
    path::{Path, PathBuf},
    process::ExitCode,
};

use tenure_sim::{
    Failure, Profile, Settings, Summary, Tally, Without, replay, run, run_all, run_drivers,
    run_hand_over, run_periods, run_records, run_time_limits, shrink, survey,
};

const USAGE: &str = "\
usage: sim [--seeds N] [--first N] [--survey | --expect-failure] [SETTINGS]
       sim --seed N [--shrink] [--trace FILE] [--html FILE] [SETTINGS]

  --seeds N          how many seeds to run (10000)
  --first N          the first seed (0)
  --survey           do not stop at a failure; count them by invariant and kind of store
  --expect-failure   succeed only if an invariant breaks, and print which
  --seed N           run one seed and print every event
  --shrink           minimise the run while it breaks the same invariant
  --trace FILE       save every machine's inputs and outputs in postcard format
  --html FILE        save a timeline of the run
  --records          run the record dialect, on a store whose versions are hashes of the content
  --periods          run a scheduled job on several machines
  --time-limits      run a time limit around a lease
  --drivers          run machines that are used again, with every legal order of calls
  --hand-over        run leases that are detached, and their tickets

settings:
  --drift-at-bound   clocks as slow as the bound allows, with no safety margin
  --drift-beyond     the same, one part per million slower: must break S1 or S2
  --no-install       holders read without installing their token: must break S18
  --amnesia          nodes lose their data and keep voting: must break S13
  --delayed-restart  nodes lose their data and stay down for over a TTL: must break S13
  --gate-forgets     the resource loses its fence: must break S17 or S18
  --clones           two hosts draw the same entropy: must break S1
  --clock-tokens     tokens follow the store's clock, and the store often loses its data
  --clock-behind     the same, but its clock goes back with each loss: must break S13
  --clock-mixed      the same, but one client only increments the counter: must break S13
  --clients N        use at most N clients
  --seconds N        stop the faults after N simulated seconds
  --without A,B      disable these faults
  --by-harm-alone    check the effects of deadlines, not their arithmetic (S1, S2)";

/// The exit code for a wrong command line, as in `sysexits.h`.
const EX_USAGE: u8 = 64;

fn main() -> ExitCode {
    match Options::parse(std::env::args().skip(1)) {
        Ok(None) => {
            println!("{USAGE}");
            ExitCode::SUCCESS
        }
        Ok(Some(options)) => options.run(),
        Err(error) => {
            eprintln!("{error}\n{USAGE}");
            ExitCode::from(EX_USAGE)
        }
    }
}

/// The parsed command line. [`USAGE`] describes each option.
struct Options {
    seeds: u64,
    first: u64,
    seed: Option<u64>,
    expect_failure: bool,
    survey: bool,
    records: bool,
    periods: bool,
    time_limits: bool,
    hand_over: bool,
    drivers: bool,
    shrink: bool,
    trace: Option<PathBuf>,
    html: Option<PathBuf>,
    settings: Settings,
}

impl Options {
    /// Parses the arguments. Returns `None` for `--help`.
    fn parse(mut arguments: impl Iterator<Item = String>) -> Result<Option<Self>, String> {
        let mut options = Self {
            seeds: 10_000,
            first: 0,
            seed: None,
            expect_failure: false,
            survey: false,
            records: false,
            periods: false,
            time_limits: false,
            hand_over: false,
            drivers: false,
            shrink: false,
            trace: None,
            html: None,
            settings: Settings::default(),
        };

        while let Some(argument) = arguments.next() {
            if let Some((_, profile)) = Profile::FLAGS.iter().find(|(flag, _)| *flag == argument) {
                options.settings.profile = *profile;
                continue;
            }
            let mut value = || arguments.next().ok_or_else(|| format!("{argument} needs a value"));
            let number = |value: String| {
                value.parse::<u64>().map_err(|_| format!("{argument} needs a number"))
            };
            match argument.as_str() {
                "--seeds" => options.seeds = number(value()?)?,
                "--first" => options.first = number(value()?)?,
                "--seed" => options.seed = Some(number(value()?)?),
                "--records" => options.records = true,
                "--periods" => options.periods = true,
                "--time-limits" => options.time_limits = true,
                "--drivers" => options.drivers = true,
                "--hand-over" => options.hand_over = true,
                "--survey" => options.survey = true,
                "--expect-failure" => options.expect_failure = true,
                "--shrink" => options.shrink = true,
                "--trace" => options.trace = Some(value()?.into()),
                "--html" => options.html = Some(value()?.into()),
                "--by-harm-alone" => options.settings.outcomes_only = true,
                "--clients" => options.settings.clients = Some(number(value()?)? as usize),
                "--seconds" => options.settings.seconds = Some(number(value()?)?),
                "--without" => options.settings.without = Without::parse(&value()?)?,
                "--help" | "-h" => return Ok(None),
                _ => return Err(format!("unknown argument {argument}")),
            }
        }

        if options.seed.is_none()
            && (options.shrink || options.trace.is_some() || options.html.is_some())
        {
            return Err("--shrink, --trace and --html need a --seed".into());
        }
        Ok(Some(options))
    }

    /// Runs the simulation that the options select.
    fn run(&self) -> ExitCode {
        match self.seed {
            _ if self.records => self.records(),
            _ if self.periods => {
                self.tallied(run_periods(self.range(), self.settings.outcomes_only))
            }
            _ if self.time_limits => self.tallied(run_time_limits(self.range())),
            _ if self.drivers => self.tallied(run_drivers(self.range())),
            _ if self.hand_over => self.tallied(run_hand_over(self.range())),
            Some(seed) if self.shrink => shrunk(seed, self.settings),
            Some(seed) => self.one(seed),
            None if self.survey => self.survey(),
            None if self.expect_failure => self.expect_failure(),
            None => self.all(),
        }
    }

    fn range(&self) -> Range<u64> {
        let (first, seeds) = self.seed.map_or((self.first, self.seeds), |seed| (seed, 1));
        first..first.saturating_add(seeds)
    }

    fn tallied(&self, outcome: Result<Tally, String>) -> ExitCode {
        let passed = match outcome {
            Ok(tally) => {
                println!("{tally}");
                // A long run must reach every situation.
                let complete = self.range().count() < 2_000 || tally.missing().is_empty();
                complete && !self.expect_failure
            }
            Err(failure) => {
                println!("{failure}");
                self.expect_failure
            }
        };
        if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    fn records(&self) -> ExitCode {
        let outcome = run_records(self.range(), self.settings.outcomes_only);
        match &outcome {
            Ok(coverage) => println!("{coverage:?}\nevery invariant held"),
            Err(failure) => println!("{failure}"),
        }
        if outcome.is_err() == self.expect_failure { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    fn one(&self, seed: u64) -> ExitCode {
        let replay = replay(seed, self.settings);
        if let Some(path) = &self.html
            && let Err(error) = fs::write(path, replay.html())
        {
            return write_failed(path, &error);
        }
        if let Some(path) = &self.trace
            && let Err(error) = fs::write(path, replay.trace())
        {
            return write_failed(path, &error);
        }
        if self.html.is_none() && self.trace.is_none() {
            println!("{}", replay.log());
        }
        match replay.outcome() {
            Ok(coverage) => {
                println!("{coverage}\nevery invariant held");
                ExitCode::SUCCESS
            }
            Err(failure) => failed(failure),
        }
    }

    fn all(&self) -> ExitCode {
        let used = cpu_seconds();
        let summary = match run_all(self.first, self.seeds, self.settings) {
            Ok(summary) => summary,
            Err(failure) => return failed(&failure),
        };
        println!("{summary}");
        if let (Some(before), Some(after)) = (used, cpu_seconds()) {
            let years = summary.years_per_core_day(after - before);
            println!("{years:.0} simulated years a core-day, idle time not counted");
        }
        self.check_coverage(&summary)
    }

    /// Fails if a long run with the default settings missed a coverage point.
    fn check_coverage(&self, summary: &Summary) -> ExitCode {
        let missing = summary.coverage().missing();
        if missing.is_empty() || self.settings != Settings::default() || self.seeds < 5_000 {
            return ExitCode::SUCCESS;
        }
        eprintln!("coverage points not reached: {}", missing.join(", "));
        ExitCode::FAILURE
    }

    fn survey(&self) -> ExitCode {
        let mut found: BTreeMap<_, (u64, String)> = BTreeMap::new();
        let (summary, failures) = survey(self.first, self.seeds, self.settings);
        println!("{summary}");
        for (seed, failure) in failures {
            let summary = failure.to_string().lines().next().unwrap_or_default().to_owned();
            let (count, _) = found
                .entry((failure.invariant(), failure.kind()))
                .or_insert_with(|| (0, format!("seed {seed}: {summary}")));
            *count += 1;
        }
        for ((_, kind), (count, first)) in &found {
            println!("{count:>6} {kind:?}, first at {first}");
        }
        if found.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    fn expect_failure(&self) -> ExitCode {
        let seeds = self.first..self.first.saturating_add(self.seeds);
        match seeds.map(|seed| run(seed, self.settings)).find_map(Result::err) {
            Some(failure) => {
                println!("{} broken by seed {}", failure.invariant(), failure.seed());
                ExitCode::SUCCESS
            }
            None => {
                eprintln!("expected a failure, but all {} seeds passed", self.seeds);
                ExitCode::FAILURE
            }
        }
    }
}

fn shrunk(seed: u64, settings: Settings) -> ExitCode {
    match shrink(seed, settings) {
        Some(failure) => failed(&failure),
        None => {
            println!("seed {seed} does not fail");
            ExitCode::SUCCESS
        }
    }
}

fn failed(failure: &Failure) -> ExitCode {
    eprintln!("{failure}");
    ExitCode::FAILURE
}

fn write_failed(path: &Path, error: &io::Error) -> ExitCode {
    eprintln!("cannot write {}: {error}", path.display());
    ExitCode::FAILURE
}

/// Returns the CPU time of this process, if `/proc` is available.
fn cpu_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    let (_, fields) = stat.rsplit_once(')')?;
    let mut times = fields.split_whitespace().skip(11);
    let user: f64 = times.next()?.parse().ok()?;
    let system: f64 = times.next()?.parse().ok()?;
    // Linux reports these times in hundredths of a second.
    Some((user + system) / 100.0)
}
