//! What the command says about MySQL's option files.

use tenure_servers::mariadb;

use crate::support::{Home, stderr};

#[test]
fn a_refused_login_names_the_file_that_was_used_or_skipped() {
    let server = mariadb::start(&[]).unwrap();
    let home = Home::new();
    let url = format!("mysql://app@127.0.0.1:{}/app", server.port());
    for (text, mode, expected) in [
        ("[client]\nPassword=hunter2", 600, "the password is from ~/.my.cnf, line 2"),
        ("[client]\nuser=b\npassword=hunter2", 600, "~/.my.cnf, line 3 is for another user"),
        ("[client]\npassword=hunter2", 666, "skipped ~/.my.cnf: every user can write it"),
        ("password=hunter2", 600, "skipped ~/.my.cnf, line 1: expected a group"),
    ] {
        let line = format!("echo '{text}' >.my.cnf; chmod {mode} .my.cnf; tenure status job");
        let message = stderr(&home.shell(&line).env("TENURE_STORE", &url).output().unwrap());
        let message = message.replace(home.folder.path().to_str().unwrap(), "~");
        assert!(message.contains(expected) && !message.contains("hunter2"), "{message}");
    }
}
