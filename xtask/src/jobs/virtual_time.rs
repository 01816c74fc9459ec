//! Recognises the tests that run in virtual time. Load cannot cause their timeouts.

use std::{fs, path::Path};

/// Returns whether `source` defines the Rust test `name` with a paused clock.
pub(crate) fn in_rust(source: &str, name: &str) -> bool {
    let function = format!("fn {}(", name.rsplit("::").next().unwrap_or(name));
    let mut tests = source.split("#[tokio::test").filter(|test| test.contains(&function));
    tests.any(|test| test.contains("start_paused") || test.contains("pause()"))
}

/// Returns whether the JavaScript test `FILE::TITLE` is in a file that fakes timers.
pub(crate) fn in_javascript(folder: &Path, name: &str) -> bool {
    let fakes = |text: String| {
        ["mock.timers", "FakeTime", "fakeTimers", "skip-time"].iter().any(|it| text.contains(it))
    };
    fs::read_to_string(folder.join(name.split("::").next().unwrap_or(name))).map_or(true, fakes)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_tests_that_pause_the_clock_are_in_virtual_time() {
        let source = "#[tokio::test] async fn a() {} #[tokio::test(start_paused = true)] async fn b() {} \
                      #[tokio::test] async fn c() { time::pause(); }";
        assert_eq!(
            ["m::a", "m::b", "c"].map(|name| super::in_rust(source, name)),
            [false, true, true]
        );
    }
}
