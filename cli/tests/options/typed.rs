//! Command lines as people type them, from the table `typed.tsv`.

use std::thread;

use crate::support::{Home, stderr, stdout};

#[test]
fn each_command_line_gives_its_result() {
    let table = include_str!("typed.tsv").lines();
    let rows: Vec<_> = table.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let failures: Vec<String> = thread::scope(|scope| {
        let parts = rows.chunks(rows.len().div_ceil(4));
        let threads: Vec<_> = parts.map(|rows| scope.spawn(|| check(rows))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn check(rows: &[&str]) -> Vec<String> {
    let home = Home::new();
    let _holder = home.hold(&["held"]);
    let failure = |row: &&str| {
        let cells: Vec<&str> = row.split('\t').collect();
        let [line, code, printed, told] = cells[..] else { panic!("expected four cells: {row}") };
        let output = home.shell(line).output().unwrap();
        let (out, err) = (stdout(&output), stderr(&output));
        let is_right = output.status.code() == code.parse().ok()
            && (printed == "*" || out.trim_end() == if printed == "-" { "" } else { printed })
            && (told == "*" || if told == "-" { err.is_empty() } else { err.contains(told) })
            && !["S3CRET", "\x1b", "\r", "as a value, use"].iter().any(|it| err.contains(it));
        (!is_right).then(|| format!("{row}\n  gave {}, {out:?}, {err:?}", output.status))
    };
    rows.iter().filter_map(failure).collect()
}
