//! What `status`, `list` and the events say about holders.

use nix::unistd::gethostname;

use crate::support::{Home, assert_fields, objects, stderr, stdout};

#[test]
fn status_and_the_waiting_message_name_the_holder() {
    let home = Home::new();
    let holder = home.hold(&["--label", "nightly backup", "n"]);
    let host = gethostname().unwrap().into_string().unwrap();
    let named = format!(
        "held by pid {} on {host}, label \"nightly backup\" (token 1) since 2",
        holder.pid()
    );
    let status = home.output(["status", "n"]);
    assert!(stdout(&status).starts_with(&named), "{}", stdout(&status));
    let store = format!("default file store {}/tenure/locks", home.folder.path().display());
    assert!(stderr(&status).contains(&store), "{}", stderr(&status));
    home.start(["run", "n", "true"]).expect_stderr(&named);

    let object = &home.objects(&["status", "--json", "n"])[0];
    assert_eq!(object["holders"][0]["label"], "nightly backup");
    assert_eq!((&object["pid"], &object["host"]), (&holder.pid().as_raw().into(), &host.into()));
    assert_fields(&object.to_string(), "store:s scope:s since:s mode:s label:s");
}

#[test]
fn list_has_a_row_for_each_holder() {
    let home = Home::new();
    let none = home.output(["list"]);
    assert_eq!((none.status.code(), stdout(&none)), (Some(0), String::new()));
    assert!(stderr(&none).contains("no lock is held"), "{}", stderr(&none));

    assert!(home.output(["run", "job-done", "true"]).status.success());
    let options: [&[&str]; 4] = [
        &["--label", "x y", "job-a"],
        &["-s", "job-b"],
        &["-s", "job-b"],
        &["--limit", "1", "other"],
    ];
    let holders = options.map(|options| home.hold(options));
    let table = stdout(&home.output(["list"]));
    // Compare the columns NAME, MODE, TOKEN and PID.
    let rows = table.lines().map(|row| row.split_whitespace().collect::<Vec<_>>());
    let rows: Vec<_> = rows.map(|row| [row[0], row[1], row[2], row[4]].join(" ")).collect();
    let [a, b, c, d] = holders.each_ref().map(|holder| holder.pid());
    assert_eq!(
        rows,
        [
            "NAME MODE TOKEN PID".to_owned(),
            format!("job-a exclusive 1 {a}"),
            format!("job-b shared 1 {b}"),
            format!("job-b shared 2 {c}"),
            format!("other shared 1 {d}"),
            format!("other~slot~0 permit 1 {d}"),
        ]
    );

    // With a prefix and `--json`, there is one object for each matching lock.
    let jobs = home.objects(&["list", "--json", "job-"]);
    assert_eq!((jobs.len(), &jobs[0]["label"]), (2, &"x y".into()));
    assert_eq!(jobs[1]["holders"].as_array().unwrap().len(), 2);
}

#[test]
fn control_characters_in_names_and_labels_are_escaped() {
    let home = Home::new();
    let text = "a\x1b[2J\r\nb\u{9b}\u{7f}\u{202e}";
    let _holder = home.hold(&["--label", text, text]);
    for arguments in [
        ["status", text].as_slice(),
        &["status", "--json", text],
        &["list"],
        &["list", "--json"],
        &["run", "-v", "-n", text, "true"],
        &["run", "-v", "--json", "-n", text, "true"],
    ] {
        let output = home.output(arguments);
        let all = stdout(&output) + &stderr(&output);
        assert!(all.contains("[2J") && !all.contains("\nb"), "{arguments:?}: {all:?}");
        assert!(!all.contains(['\x1b', '\r', '\u{9b}', '\u{7f}', '\u{202e}']), "{all:?}");
    }
    assert_eq!(home.objects(&["list", "--json"])[0]["label"], text);
}

#[test]
fn every_event_has_the_common_fields() {
    // Each field is written as `name:type`; see `assert_fields`.
    const COMMON: &str = "event:s name:s time:s store:s host:s pid:n waited_ms:n held_ms:n?";
    let home = Home::new();
    // A name that looks like a path causes a warning, and `-v` adds log events.
    let log = stderr(&home.output(["run", "--json", "-v", "/n", "sleep", "0.1"]));
    for line in log.lines() {
        assert_fields(line, COMMON);
    }
    let events = objects(&log);
    let event = |name: &str| events.iter().find(|event| event["event"] == name).expect(name);
    assert!(event("released")["held_ms"].as_u64() >= Some(100));
    assert!(event("warning")["held_ms"].is_null() && event("log")["text"].is_string());

    let _holder = home.hold(&["n"]);
    let busy = &objects(&stderr(&home.output(["run", "--json", "-w", "0.2", "n", "true"])));
    let busy = busy.last().unwrap();
    assert_eq!((&busy["event"], &busy["kind"]), (&"busy".into(), &"busy".into()));
    assert!(busy["waited_ms"].as_u64() >= Some(200) && busy["holders"][0]["pid"].is_u64());
}
