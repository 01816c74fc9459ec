//! Tests `--schedule` under a scheduler that interprets the same cron expression differently, for
//! example in another time zone. A start that is skipped because of this gets a warning.

use crate::support::{Home, objects, stderr, stdout};

const NEW_YORK: &str = "TZ=America/New_York";
/// The variable by which the command recognises a Kubernetes pod.
const POD: &str = "KUBERNETES_SERVICE_HOST=unused";

/// Starts the job at both `times` of 2024, and checks that only the first start runs it. Returns
/// the message about the second, skipped start.
fn skip(environment: &str, options: &str, times: [&str; 2]) -> String {
    let home = Home::new();
    let [first, second] = times.map(|time| {
        let line = format!(
            "{environment} tenure run -q --schedule {options} --due 2024-{time}Z job echo ran"
        );
        home.shell(&line).output().unwrap()
    });
    assert_eq!([stdout(&first), stdout(&second)], ["ran\n", ""], "{options} {times:?}");
    assert!(second.status.success());
    stderr(&second)
}

#[test]
fn a_skipped_start_that_another_reading_would_run_names_the_remedy() {
    let office_hours = "'0 9-17 * * 1-5'";
    let afternoon = ["01-08T17:00", "01-08T18:00"];
    let days = "'0 3 */2 * sat'";
    let odd_days_remedy = "--schedule '0 3 1-31/2 * sat'";
    for (environment, options, times, remedy) in [
        (NEW_YORK, office_hours, afternoon, "--tz America/New_York"),
        ("CRON_TZ=America/New_York", office_hours, afternoon, "--tz America/New_York"),
        ("TZ=:EST5EDT,M3.2.0,M11.1.0", office_hours, afternoon, "--tz"),
        (POD, office_hours, ["01-08T17:00", "01-08T18:12"], "--tz"),
        (POD, "'30 1 * * *' --tz America/New_York", ["11-03T05:30", "11-03T06:30"], "N/STEP"),
        ("TZ=Europe/London", "'0 3 * * *'", ["03-30T03:00", "03-31T02:00"], "--tz Europe/London"),
        ("", days, ["06-01T03:00", "06-03T03:00"], odd_days_remedy),
        (NEW_YORK, days, ["06-01T07:00", "06-03T07:00"], "on every machine; also, Kubernetes"),
        ("", "'0 3 1 * */2' --tz UTC", ["06-01T03:00", "06-02T03:00"], "'0 3 1 * 0-6/2'"),
    ] {
        let message = skip(environment, options, times);
        assert!(
            message.contains("warning") && message.contains(remedy),
            "{environment} {options}: {message}"
        );
    }
    let events = objects(&skip(NEW_YORK, &format!("{office_hours} --json"), afternoon));
    assert_eq!(events[1]["unexpected"], true);
}

#[test]
fn a_duplicate_start_stays_quiet() {
    for (environment, options, times) in [
        (NEW_YORK, "'0 9-17 * * 1-5'", ["01-08T17:00", "01-08T17:20"]),
        (NEW_YORK, "'0 9-17 * * 1-5' --tz UTC", ["01-08T17:00", "01-08T18:00"]),
        (NEW_YORK, "'0 3 * * *'", ["01-08T08:00", "01-08T08:00"]),
        ("TZ=Asia/Kolkata", "@hourly", ["01-08T08:30", "01-08T08:31"]),
        (POD, "'0 3 * * *'", ["01-08T03:00", "01-08T04:00"]),
        (POD, "'0 3 */2 * sat'", ["06-01T03:00", "06-01T03:01"]),
        ("", "'0 3 */2 * sat' --tz UTC", ["06-01T03:00", "06-02T03:00"]),
        ("", "'0 3 */1 * sat' --tz UTC", ["06-01T03:00", "06-03T03:00"]),
    ] {
        assert_eq!(skip(environment, options, times), "", "{environment} {options}");
    }
}
