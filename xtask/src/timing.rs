//! Lists the Rust tests that put a tight upper bound on real time. They check that `tenure run`
//! stops its command in time. Each runs while nothing else does, and is never repeated.

/// The timing tests in `cli/tests`.
pub(crate) const WITHOUT_SERVERS: [&str; 1] =
    ["ending::a_killed_holders_command_is_gone_before_the_next_holder_starts"];

/// The timing tests in `tests/system/cli`.
pub(crate) const WITH_SERVERS: [&str; 6] = [
    "redis::a_silent_server_ends_the_command_by_the_deadline",
    "redis::a_silent_server_ends_a_process_group_by_the_deadline",
    "redis::a_stopped_tenure_does_not_outlive_its_lease",
    "redis::a_stopped_tenures_process_group_does_not_outlive_its_lease",
    "redis::a_stopped_watchdog_is_replaced_by_tenure_itself",
    "redis::a_stopped_watchdogs_process_group_is_killed_by_the_deadline",
];

/// Returns the timing tests in a package's test target.
pub(crate) fn tests_of(package: &str, target: &str) -> &'static [&'static str] {
    match (package, target) {
        ("tenure-cli", "integration") => &WITHOUT_SERVERS,
        ("tenure-cli-tests", "command") => &WITH_SERVERS,
        _ => &[],
    }
}
