//! Tests `tenure period`, which shows and resets a job's record: the time until which the job is
//! done. The record is stored as the token of the fence `NAME~done`, in Unix seconds.

use serde_json::json;

use crate::support::{Home, exit, stderr, stdout};

/// Returns the standard output of a command line that must succeed.
fn succeeds(home: &Home, line: &str) -> String {
    let output = home.shell(line).output().unwrap();
    assert!(output.status.success(), "{line}: {}", stderr(&output));
    stdout(&output)
}

#[test]
fn a_finished_period_is_repeated_by_hand() {
    let home = Home::new();
    let run =
        || succeeds(&home, "tenure run --once-per 1d --due 2020-03-01T00:00:00Z job echo ran");
    assert_eq!([run(), run()], ["ran\n", ""]);
    let shown = succeeds(&home, "tenure period show job");
    assert!(shown.starts_with("done until 2020-03-02T00:00:00Z ("), "{shown}");
    assert!(shown.contains(" ago)\nlast attempt: succeeded, pid "), "{shown}");

    // After a reset to the period's start, the job runs once more.
    let reset = succeeds(&home, "tenure period reset job --until 2020-03-01T00:00:00Z");
    assert!(reset.starts_with("was: done until 2020-03-02T00:00:00Z ("), "{reset}");
    assert!(reset.contains("\nnow: done until 2020-03-01T00:00:00Z ("), "{reset}");
    assert_eq!([run(), run()], ["ran\n", ""]);
}

#[test]
fn a_record_at_the_highest_token_is_shown_and_repaired() {
    let home = Home::new();
    succeeds(&home, "tenure fence install job~done 9223372036854775807");
    let refused = home.output(["run", "--once-per", "1d", "job", "true"]);
    assert!(stderr(&refused).contains("tenure period reset"), "{}", stderr(&refused));
    assert_eq!(
        succeeds(&home, "tenure period show job"),
        "done until @9223372036854775807 (after 9999-12-31T23:59:59Z)\n"
    );

    let reset = &home.objects(&["period", "reset", "--json", "job", "--until", "@1600000000"])[0];
    let expected = json!({
        "name": "job", "store": reset["store"].as_str().unwrap(),
        "previous": "9999-12-31T23:59:59Z", "previous_unix": i64::MAX,
        "until": "2020-09-13T12:26:40Z", "until_unix": 1_600_000_000,
    });
    assert_eq!(*reset, expected);
    assert_eq!(succeeds(&home, "tenure run --once-per 1d job echo ran"), "ran\n");
}

#[test]
fn a_missing_record_is_shown_created_and_cleared() {
    let home = Home::new();
    assert_eq!(
        succeeds(&home, "tenure period show --store ./new job && test ! -e new"),
        "no record\n"
    );
    let reset = succeeds(&home, "tenure period reset job --until 2200-01-01T00:00:00Z");
    assert!(
        reset.starts_with("was: no record\nnow: done until 2200-01-01T00:00:00Z (in "),
        "{reset}"
    );
    assert_eq!(succeeds(&home, "tenure period show other"), "no record\n");

    let cleared = succeeds(&home, "tenure period reset job --until @0");
    assert!(cleared.ends_with("\nnow: no record\n"), "{cleared}");
    let shown = &home.objects(&["period", "show", "--json", "job"])[0];
    let expected = json!({
        "name": "job", "store": shown["store"], "until": null, "until_unix": null,
        "last_attempt": null,
    });
    assert_eq!(*shown, expected);
}

#[test]
fn a_reset_is_refused_while_the_lock_is_held() {
    for mode in ["--exclusive", "--shared"] {
        let home = Home::new();
        let holder = home.hold(&[mode, "job"]);
        let refused = home.output(["period", "reset", "job", "--until", "@1600000000"]);
        let message = stderr(&refused);
        assert_eq!(refused.status.code(), Some(exit::BUSY), "{message}");
        assert!(message.contains(&format!("pid {} on ", holder.pid())), "{message}");
        assert_eq!(succeeds(&home, "tenure period show job"), "no record\n");
    }
}
