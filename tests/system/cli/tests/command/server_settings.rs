//! Every kind of lock under unusual server settings, and with the minimal permissions that the
//! store's page lists.

use std::{fs, thread};

use tenure_servers::{etcd, mariadb, postgres, redis, url, zookeeper};

use crate::{
    sql_clients::{mysql, psql, succeed},
    support::{Home, exit, stderr, stdout},
};

/// Uses an exclusive lock, readers, permits and a period, all named `name`, and a fence.
/// `has_readers` says whether the store offers shared locks.
fn check_all_features(url: &str, name: &str, has_readers: bool) {
    let home = Home::new();
    let run = |options: &[&str], code: i32| {
        let output =
            home.output([&["run", "--store", url], options, &[name, "echo", "ran"]].concat());
        assert_eq!(output.status.code(), Some(code), "{url} {options:?}: {}", stderr(&output));
        assert!(code != 0 || !stderr(&output).contains("warning"), "{url}: {}", stderr(&output));
        stdout(&output)
    };
    let hold = |options: &[&str]| {
        let mut holder = home.start_holder(
            &[&["--json", "--store", url, "--label", "a'\\b"], options, &[name]].concat(),
        );
        assert!(holder.next_line().is_some(), "{url} {options:?}: {:?}", holder.rest_of_stderr());
        holder
    };
    let permit =
        if has_readers { &["--limit", "2"][..] } else { &["--limit", "2", "--slots-only"] };
    let try_permit = [permit, &["-n"]].concat();

    // An exclusive holder keeps others out, and `status` shows it.
    let mut writer = hold(&[]);
    run(&["-n"], exit::BUSY);
    let status = home.output(["status", "--store", url, name]);
    assert!(stdout(&status).contains("token"), "{url}: {}{}", stdout(&status), stderr(&status));
    writer.stop();

    // A reader lets in another reader, but no writer.
    if has_readers {
        let mut reader = hold(&["--shared"]);
        run(&["-n", "--shared"], 0);
        // A waiting writer takes the turnstile.
        run(&["-w", "1s"], exit::BUSY);
        reader.stop();
    }

    // A third permit is granted only after one of the first two is released.
    let mut permits = [hold(permit), hold(permit)];
    run(&[permit, &["-w", "1s"]].concat(), exit::BUSY);
    permits[0].stop();
    run(&try_permit, 0);
    permits[1].stop();

    // A period's job runs once, and a fence rejects a stale token.
    let period = ["-n", "--once-per", "1000d"];
    assert_eq!([run(&period, 0), run(&period, 0)], ["ran\n", ""], "{url}");
    let fence = |verb, token| home.output(["fence", verb, "--store", url, "orders", token]);
    assert!(fence("install", "7").status.success(), "{url}: {}", stderr(&fence("install", "7")));
    assert_eq!(fence("admit", "6").status.code(), Some(exit::STALE), "{url}");
}

#[test]
fn postgres_settings_do_not_matter() {
    let server = postgres::start(&[]).unwrap();
    psql(&server, "CREATE SCHEMA \"odd one\"");
    for setting in [
        "standard_conforming_strings = off",
        "escape_string_warning = on",
        "backslash_quote = off",
        "DateStyle = 'German, DMY'",
        "IntervalStyle = sql_standard",
        "TimeZone = 'Pacific/Chatham'",
        "bytea_output = escape",
        "search_path = \"odd one\", pg_catalog",
        "array_nulls = off",
        "client_min_messages = debug1",
        "client_encoding = LATIN1",
        "extra_float_digits = -15",
        "transform_null_equals = on",
        "default_transaction_isolation = serializable",
        "quote_all_identifiers = on",
        "check_function_bodies = off",
        "plpgsql.variable_conflict = use_variable",
    ] {
        psql(&server, &format!("ALTER DATABASE postgres SET {setting}"));
    }
    let pooler = postgres::pool(server.port(), &[("pool_mode", "transaction")]).unwrap();
    let direct = url("postgres", &[server.port()]);
    succeed(&mut Home::new().tenure(["store", "init", &direct]));
    check_all_features(&direct, "direct", true);
    check_all_features(&url("postgres+advisory", &[server.port()]), "advisory", true);
    check_all_features(&url("postgres", &[pooler.port()]), "pooled", true);
}

#[test]
fn postgres_readers_work_with_the_function_of_an_earlier_release() {
    let server = postgres::start(&[("standard_conforming_strings", "off")]).unwrap();
    let schema = succeed(&mut Home::new().tenure(["store", "schema", "postgres"]));
    let earlier = schema.replace("[1-9][0-9]*", r"[1-9]\d*");
    assert!(!schema.contains('\\') && earlier != schema);
    psql(&server, &earlier);
    let pooler = postgres::pool(server.port(), &[("pool_mode", "transaction")]).unwrap();
    check_all_features(&url("postgres", &[server.port()]), "direct", true);
    check_all_features(&url("postgres", &[pooler.port()]), "pooled", true);
}

#[test]
fn mysql_settings_do_not_matter() {
    let modes = "ANSI_QUOTES,NO_BACKSLASH_ESCAPES,PIPES_AS_CONCAT,ONLY_FULL_GROUP_BY";
    let options = [modes, "ORACLE,EMPTY_STRING_IS_NULL"].map(|mode| format!("--sql-mode={mode}"));
    let check = |mode: &str| {
        let server =
            mariadb::start(&[mode, "--autocommit=0", "--default-time-zone=+12:45"]).unwrap();
        mysql(
            &server,
            "SET GLOBAL sql_safe_updates = 1, GLOBAL sql_select_limit = 0, GLOBAL max_join_size = 1, \
             GLOBAL sql_auto_is_null = 1, GLOBAL div_precision_increment = 0, \
             GLOBAL completion_type = 'CHAIN', GLOBAL group_concat_max_len = 4",
        );
        for (scheme, has_readers) in [("mysql", true), ("mysql+getlock", false)] {
            let url = url(scheme, &[server.port()]);
            succeed(&mut Home::new().tenure(["store", "init", &url]));
            check_all_features(&url, scheme, has_readers);
        }
    };
    thread::scope(|scope| {
        for mode in &options {
            scope.spawn(|| check(mode));
        }
    });
}

#[test]
fn doctor_warns_while_a_synchronous_standby_is_away() {
    let home = Home::new();
    let primary = postgres::start(&[]).unwrap();
    let admin = url("postgres", &[primary.port()]);
    succeed(&mut home.tenure(["store", "init", &admin]));
    psql(&primary, "CREATE USER app; GRANT ALL ON ALL TABLES IN SCHEMA public TO app");
    let _standby = postgres::standby_of(&primary).unwrap();
    let wait_for =
        |sql: &str, wanted: &str| assert!((0..6000).any(|_| psql(&primary, sql) == wanted));
    wait_for("SELECT state FROM pg_stat_replication", "streaming");
    for (names, state, is_away) in [
        ("walreceiver", "sync", false),
        ("other", "async", true),
        ("ANY 1 (other, walreceiver)", "quorum", false),
        ("2 (*)", "sync", true),
    ] {
        psql(&primary, &format!("ALTER SYSTEM SET synchronous_standby_names = '{names}'"));
        psql(&primary, "SELECT pg_reload_conf()");
        wait_for("SELECT sync_state FROM pg_stat_replication", state);
        wait_for("SHOW synchronous_standby_names", names);
        for url in [admin.clone(), admin.replace("postgres@", "app@")] {
            let report = succeed(&mut home.tenure(["doctor", "--store", &url]));
            assert_eq!(report.contains("standby is away"), is_away, "{names} {url}: {report}");
        }
    }
}

/// Returns the first code block that contains `text` on a page, by its path from the root.
fn recipe(page: &str, text: &str) -> String {
    let page =
        fs::read_to_string(format!("{}/../../../{page}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let block = page.split("```").skip(1).step_by(2).find(|block| block.contains(text)).unwrap();
    block.split_once('\n').unwrap().1.to_owned()
}

/// Checks that a permit and a period of `name` are refused, and that the errors have these `words`.
fn check_refusals(url: &str, name: &str, words: [&str; 2]) {
    let options = [&["--limit", "1", "--slots-only"][..], &["--once-per", "1d"]];
    for (options, word) in options.into_iter().zip(words) {
        let output =
            Home::new().output([&["run", "-n", "--store", url], options, &[name, "true"]].concat());
        assert_eq!(output.status.code(), Some(exit::UNAVAILABLE), "{}", stderr(&output));
        assert!(stderr(&output).contains(word), "{word}: {}", stderr(&output));
    }
}

#[test]
fn the_least_rights_on_postgres_serve_everything() {
    let server = postgres::start(&[]).unwrap();
    succeed(&mut Home::new().tenure(["store", "init", &url("postgres", &[server.port()])]));
    psql(&server, &format!("CREATE USER locker; {}", recipe("docs/stores/postgres.md", "GRANT")));
    let locker = |scheme| url(scheme, &[server.port()]).replace("postgres@", "locker@");
    check_all_features(&locker("postgres"), "lease", true);
    check_all_features(&locker("postgres+advisory"), "advisory", true);
    psql(&server, "REVOKE ALL ON tenure_v1_lease, tenure_v1_fence FROM locker");
    check_refusals(&locker("postgres"), "n", ["for table tenure_v1_lease", "for table tenure_v1_"]);
}

#[test]
fn the_least_rights_on_mysql_serve_everything() {
    let server = mariadb::start(&["--skip-name-resolve"]).unwrap();
    let urls = ["mysql", "mysql+getlock"].map(|scheme| url(scheme, &[server.port()]));
    for url in &urls {
        succeed(&mut Home::new().tenure(["store", "init", url]));
    }
    mysql(&server, &recipe("docs/stores/mysql.md", "GRANT"));
    let [lease, get_lock] = urls.map(|url| url.replace("root@", "locker:password@"));
    check_all_features(&lease, "lease", true);
    check_all_features(&get_lock, "session", false);
}

#[test]
fn the_least_rights_on_redis_serve_everything() {
    let server = redis::start(&[]).unwrap();
    let acl = |line: &str| redis::cli(&server, &line.split(' ').collect::<Vec<_>>()).unwrap();
    for line in recipe("docs/stores/redis.md", "ACL SETUSER").lines() {
        acl(line);
    }
    let url = format!("redis://app:password@127.0.0.1:{}", server.port());
    check_all_features(&url, "lock:jobs", true);
    acl("ACL SETUSER app resetkeys ~jobs ~__tenure:1:token");
    check_refusals(&url, "jobs", ["\"jobs~slot~0\"", "jobs~done\""]);
}

#[test]
fn the_least_rights_on_etcd_serve_everything() {
    let server = etcd::start(&["--bcrypt-cost", "4"]).unwrap();
    let etcdctl = |line: &str| succeed(etcd::etcdctl(server.port()).args(line.split(' ')));
    for line in recipe("docs/stores/etcd.md", "grant-permission").lines() {
        etcdctl(
            &line
                .replace("etcdctl ", "")
                .replace("user add app", "user add app:password")
                .replace('\'', ""),
        );
    }
    etcdctl("role grant-permission app readwrite --prefix plain/");
    for line in ["user add root:root", "user grant-role root root", "auth enable"] {
        etcdctl(line);
    }
    let url = format!("etcd://app:password@127.0.0.1:{}", server.port());
    check_all_features(&url, "jobs", true);
    succeed(&mut Home::new().tenure(["doctor", &url]));
    check_refusals(&url, "plain", ["\"plain~slot~0/", "\"plain~done:fence:1\""]);
}

#[test]
fn the_least_rights_on_zookeeper_serve_everything() {
    let server = zookeeper::start(&[]).unwrap();
    let open = url("zookeeper", &[server.port()]);
    let app = open.replace("://", "://app:password@");
    let home = Home::new();
    let lines = recipe("docs/stores/zookeeper.md", "setAcl").replace("PASSWORD", "password");
    let client = "java -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.ZooKeeperMain";
    let script = format!("create /locks\n{lines}getAcl /locks\nquit");
    let line = format!("echo '{script}' | {client} -server 127.0.0.1:{}", server.port());
    assert!(succeed(&mut home.shell(&line)).contains(": cdra"));
    check_all_features(&format!("{app}/locks"), "jobs", true);
    let _slot = home.hold(&["--store", &app, "jobs~slot~0"]);
    succeed(&mut home.tenure(["fence", "install", "--store", &app, "jobs~done", "1"]));
    check_refusals(&open, "jobs", ["\"/jobs~slot~0", "jobs~done"]);
}
