//! Command lines as people type them, from the table `typed.tsv`.

use std::thread;

use crate::support::{Home, stderr, stdout};

#[test]
fn each_command_line_gives_its_result() {
    let table = include_str!("typed.tsv").lines();
    let rows: Vec<_> = table.filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    // Share the rows among four threads.
    let failures: Vec<String> = thread::scope(|scope| {
        let parts = rows.chunks(rows.len().div_ceil(4));
        let threads: Vec<_> = parts.map(|rows| scope.spawn(|| check(rows))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect()
    });
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// Runs each row, and describes those that fail. In a cell, `*` is any output, and `-` is none.
fn check(rows: &[&str]) -> Vec<String> {
    let home = Home::new();
    let _holder = home.hold(&["held"]);
    let failure = |row: &&str| {
        let cells: Vec<&str> = row.split('\t').collect();
        let [line, code, expected_out, expected_err] = cells[..] else {
            panic!("expected four cells: {row}")
        };
        let output = home.shell(line).output().unwrap();
        let out = stdout(&output);
        let err = stderr(&output);

        let out_matches = match expected_out {
            "*" => true,
            "-" => out.trim_end().is_empty(),
            text => out.trim_end() == text,
        };
        let err_matches = match expected_err {
            "*" => true,
            "-" => err.is_empty(),
            text => err.contains(text),
        };
        let has_forbidden_text =
            ["S3CRET", "\x1b", "\r", "as a value, use"].iter().any(|it| err.contains(it));
        let is_right = output.status.code() == code.parse().ok()
            && out_matches
            && err_matches
            && !has_forbidden_text;
        (!is_right).then(|| format!("{row}\n  gave {}, {out:?}, {err:?}", output.status))
    };
    rows.iter().filter_map(failure).collect()
}
