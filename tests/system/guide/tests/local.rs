//! The parts of the manual that can be checked without a server.

use std::time::Duration;

use anyhow::{Context as _, Result};
use tenure::{LeaseConfig, metric_names};
use tenure_guide::{PAGES, Shell, markdown, page, shell_examples};

const RUN_BY_PACKAGES: [&str; 9] = [
    "docs/guide/coming-from.md",
    "docs/guide/fencing.md",
    "docs/guide/leader-election.md",
    "docs/guide/logs.md",
    "docs/guide/pauses.md",
    "docs/guide/recipes.md",
    "docs/guide/testing.md",
    "docs/guide/transaction-lock.md",
    "docs/guide/waiters.md",
];

#[test]
fn shell_examples_print_what_the_guide_shows() -> Result<()> {
    let mut outputs = 0;
    for (path, blocks) in shell_examples(false)? {
        let shell = Shell::for_page(path, &[])?;
        for block in blocks {
            shell.check(&block).context(path)?;
            outputs += usize::from(block.output.is_some());
        }
    }
    assert!(outputs >= 5, "only {outputs} examples with output were found");
    Ok(())
}

#[test]
fn operations_explains_every_line_of_doctor() -> Result<()> {
    let path = "docs/guide/operations.md";
    let page = page(path)?;
    let rows = markdown::table(&page, "## Checking a store");
    let explained: Vec<_> = rows.iter().map(|row| row[0].trim_matches('`')).collect();

    let report = Shell::for_page(path, &[])?.run("tenure doctor")?;
    let lines = report.lines().filter(|line| !line.starts_with("warning:"));
    let printed: Vec<_> = lines.filter_map(|line| Some(line.split_once(':')?.0)).collect();
    assert_eq!(explained, printed);
    Ok(())
}

#[test]
fn operations_lists_the_metrics_by_their_real_names() -> Result<()> {
    use metric_names::{ACQUIRED, CONTENDED, LATE_TICKS, LOST, NEAR_MISSES, RENEW_MARGIN};

    let page = page("docs/guide/operations.md")?;
    let rows = markdown::table(&page, "## Metrics and logs");
    let listed: Vec<_> = rows.iter().map(|row| row[0].trim_matches('`')).collect();
    assert_eq!(listed, [ACQUIRED, CONTENDED, RENEW_MARGIN, NEAR_MISSES, LATE_TICKS, LOST]);
    Ok(())
}

#[test]
fn recommended_settings_have_the_stated_effects() -> Result<()> {
    let page = page("docs/guide/ttl-and-grace.md")?;
    let rows = markdown::table(&page, "## Recommended settings");
    assert!(!rows.is_empty());
    for row in rows {
        let [_, ttl, grace, warning, takeover, largest_grace] = row[..] else {
            panic!("expected six cells: {row:?}");
        };
        let ttl = LeaseConfig::builder().ttl(seconds(ttl)?);
        let worst = ttl.grace(seconds(grace)?).build()?.worst_case().context("a TTL")?;
        assert_eq!(format!("{:.1} s", worst.warning.as_secs_f64()), warning);
        assert_eq!(format!("{:.1} s", worst.takeover.as_secs_f64()), takeover);

        let largest_grace = seconds(largest_grace)?;
        ttl.grace(largest_grace).build()?;
        assert!(ttl.grace(largest_grace + Duration::from_secs(1)).build().is_err(), "{row:?}");
    }
    Ok(())
}

fn seconds(cell: &str) -> Result<Duration> {
    Ok(Duration::from_secs_f64(cell.trim_end_matches(" s").parse()?))
}

/// These pages are read as plain Markdown, which shows the lines that rustdoc would hide.
#[test]
fn rust_examples_have_no_hidden_lines() -> Result<()> {
    for path in PAGES {
        for block in markdown::blocks(&page(path)?) {
            let hides = block.code.lines().any(|line| line.trim_start().starts_with("# "));
            assert!(!(block.language == "rust" && hides), "{path}, under {:?}", block.heading);
        }
    }
    Ok(())
}

/// The packages' own tests run `hold.c` and the first example of each README.
#[test]
fn examples_in_other_languages_are_excerpts_of_tested_programs() -> Result<()> {
    let first_example = |path, language: &str| {
        let blocks = markdown::blocks(&page(path)?);
        let block = blocks.into_iter().find(|block| block.language == language);
        Ok::<_, anyhow::Error>(block.with_context(|| format!("{path} has no example"))?.code)
    };
    let lines = |code: &str| code.lines().map(|line| line.trim().to_owned()).collect::<Vec<_>>();
    let mut excerpts = 0;
    for path in PAGES.iter().filter(|path| path.starts_with("docs/guide/")) {
        for block in markdown::blocks(&page(path)?) {
            let program = match block.language.as_str() {
                "rust" if path.contains("embedding") => page("examples/embedding/driver.rs")?,
                "c" if path.contains("embedding") => page("examples/embedding/driver.c")?,
                "python" if path.contains("embedding") => page("examples/embedding/driver.py")?,
                "python" if path.contains("scheduled") => page("examples/python/scheduler.py")?,
                "ts" if path.contains("scheduled") => page("bindings-wasm/examples/scheduler.ts")?,
                "c" if path.contains("firmware") => page("tests/system/firmware-c/panic.c")?,
                "cmake" if path.contains("firmware") => {
                    page("tests/system/firmware-c/CMakeLists.txt")?
                }
                "cmake" => page("bindings-c/tests/find-package/CMakeLists.txt")?,
                // The packages' tests run these blocks themselves.
                "python" | "js" if RUN_BY_PACKAGES.contains(path) => continue,
                "python" => first_example("bindings-python/README.md", "python")?,
                // `editing-browser.test.mjs` and `saving/cases.mjs` run these blocks themselves.
                "js" | "html" if path.contains("editing") => continue,
                "js" => first_example("bindings-wasm/README.md", "js")?,
                "go" => first_example("bindings-go/README.md", "go")?,
                "csharp" => first_example("bindings-dotnet/README.md", "csharp")?,
                "c" => page("bindings-c/client/examples/hold.c")?,
                // The recipes run here or in `tests/system/cli`; `text` and `console` show output.
                "rust" | "sh" | "sql" | "lua" | "crontab" | "ini" | "dockerfile" | "text"
                | "console" => continue,
                other => panic!("{path}: nothing tests a block in {other:?}"),
            };
            let excerpt = lines(&block.code);
            let found = lines(&program).windows(excerpt.len()).any(|window| window == excerpt);
            assert!(found, "{path}, under {:?}: not an excerpt of\n{program}", block.heading);
            excerpts += 1;
        }
    }
    assert!(excerpts >= 5, "only {excerpts} excerpts were found");
    Ok(())
}
