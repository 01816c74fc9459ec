//! The command behind Pgpool-II and etcd's gRPC proxy, for `cargo xtask long servers`.

use std::thread;

use tenure_servers::{etcd, pgpool, postgres, until, url};

use crate::{sql_clients::succeed, support::Home};

#[test]
#[ignore = "part of the long suite"]
fn jobs_run_through_pgpool_and_leave_no_backend_behind() {
    let primary = postgres::start(&[]).unwrap();
    let standby = postgres::standby_of(&primary).unwrap();
    // Each number is the backend's share of the reads, so all reads go to the standby.
    let primary_backend = (&primary, 0);
    let standby_backend = (&standby, 1);
    for backends in [[primary_backend, standby_backend], [standby_backend, primary_backend]] {
        let pool = pgpool::start(&backends, "").unwrap();
        for scheme in ["postgres", "postgres+advisory"] {
            let url = url(scheme, &[pool.port()]);
            succeed(&mut Home::new().tenure(["store", "init", &url]));
            run_jobs(&url);
        }

        // The jobs have ended, so none of their connections may be left on the primary.
        let ours = "SELECT count(*) FROM pg_stat_activity WHERE application_name LIKE 'tenure%'";
        until("no process hangs", || Ok(postgres::psql(&primary, &[ours])?.trim() == "0")).unwrap();
    }
}

#[test]
#[ignore = "part of the long suite"]
fn jobs_run_through_the_grpc_proxy() {
    let server = etcd::start(&[]).unwrap();
    let proxy = etcd::start_proxy(server.port()).unwrap();
    run_jobs(&url("etcd", &[proxy.port()]));
}

/// Runs a job with two locks for longer than its TTL, while six workers compete for a third lock.
fn run_jobs(url: &str) {
    let home = Home::new();
    let folder = tempfile::tempdir().unwrap();
    let options = ["run", "--store", url, "--ttl", "12s", "--wait", "60s"];
    let run = |job: &[&str]| {
        succeed(home.tenure(options).args(job));
    };
    let marker = folder.path().join("running");
    // `mkdir` fails if two jobs overlap.
    let exclusive = r#"mkdir "$0" && sleep 0.02 && rmdir "$0""#;
    let contended_job = ["turns", "--", "sh", "-c", exclusive, marker.to_str().unwrap()];
    thread::scope(|scope| {
        for _ in 0..6 {
            scope.spawn(|| {
                for _ in 0..15 {
                    run(&contended_job);
                }
            });
        }
        run(&["--also", "second", "first", "--", "sleep", "14"]);
    });
}
