//! Tests the command on S3 and Kubernetes, with only the permissions that their pages in
//! `docs/stores` list.

use std::{fs, process::Output};

use tenure_servers::{
    Server,
    kubernetes::{self, GUEST},
    s3,
};

use crate::support::{Home, Running, exit, stderr, stdout};

/// Runs a shell line in an empty environment, with the store at `url`.
fn start(home: &Home, url: &str, line: &str) -> Running {
    Running::of(home.shell(line).env("TENURE_STORE", url).env("AWS_EC2_METADATA_DISABLED", "true"))
}

fn output(home: &Home, url: &str, line: &str) -> Output {
    let mut shell = home.shell(line);
    shell.env("TENURE_STORE", url).env("AWS_EC2_METADATA_DISABLED", "true").output().unwrap()
}

/// Checks that a permit, a period and a plain lock work without a warning or a denied request.
fn runs_permits_and_periods(home: &Home, url: &str) {
    for (line, expected) in [
        (
            "tenure run --limit 2 --slots-only job -- tenure status --store $TENURE_STORE job",
            "held by 1 permit",
        ),
        ("tenure run --once-per 1d job -- echo ran && tenure run --once-per 1d job false", "ran"),
        ("tenure run job -- tenure status --store $TENURE_STORE job", "and --no-wait within 1 min"),
    ] {
        let output = output(home, url, line);
        let printed = stdout(&output);
        let errors = stderr(&output);
        assert!(printed.contains(expected), "{line}: {printed}{errors}");
        assert!(!errors.contains("warning") && !errors.contains("denied"), "{line}: {errors}");
        assert_eq!(
            output.status.code(),
            Some(if expected == "ran" { 0 } else { exit::BUSY }),
            "{errors}"
        );
    }
}

/// A holder, a waiter and a client that starts while the server is down all run their commands.
fn outlasts_a_restart(home: &Home, url: &str, server: &mut Server) {
    let work = "echo held; until [ -e done ]; do sleep 0.1; done";
    let mut holder = start(home, url, &format!("exec tenure run --ttl 1h restart -c '{work}'"));
    assert_eq!(holder.line(), "held");

    // One waiter starts before the server goes down, and one while it is down.
    let wait = "exec tenure run --json --wait 1h restart echo ran";
    let mut early = start(home, url, wait);
    early.expect_stderr("waiting");
    server.kill();
    let mut late = start(home, url, wait);
    late.expect_stderr("no_answer");
    server.restart().unwrap();
    late.expect_stderr("waiting");

    // The holder ends, and both waiters get the lock.
    fs::write(home.folder.path().join("done"), "").unwrap();
    assert_eq!(holder.code(), 0);
    for waiter in [&mut early, &mut late] {
        assert_eq!((waiter.line(), waiter.code()), ("ran".to_owned(), 0));
    }
}

#[test]
fn the_documented_policy_covers_permits_periods_and_a_restart() {
    let mut minio = s3::start_minio().unwrap();
    let home = Home::new();
    let root = s3::url(minio.port(), "locks");
    assert!(output(&home, &root, "tenure store init $TENURE_STORE").status.success());
    let policy = s3::documented_policy("locks").unwrap();
    let url = s3::url_with_policy(minio.port(), "locks", &policy).unwrap();
    runs_permits_and_periods(&home, &url);
    outlasts_a_restart(&home, &url, &mut minio);
}

#[test]
fn the_documented_role_covers_permits_periods_and_a_restart() {
    let [_etcd, mut api] = kubernetes::start().unwrap();
    let home = Home::new();
    let url = kubernetes::url(api.port(), home.folder.path());
    runs_permits_and_periods(&home, &url);

    // Grant a Role that covers only the Lease names that the documented script prints for `job`.
    let page = include_str!("../../../../../docs/stores/kubernetes.md");
    let script = page.split("```sh\n").find(|block| block.contains("sha256sum")).unwrap();
    let script = script.split("```").next().unwrap().replace("nightly", "job");
    let names = stdout(&home.shell(&script).output().unwrap()).trim().replace('\n', ", ");
    let rule = "apiGroups: [coordination.k8s.io], resources: [leases]";
    let role = format!(
        "metadata: {{name: named}}\nrules: [{{{rule}, verbs: [create]}}, \
         {{{rule}, verbs: [get, update], resourceNames: [{names}]}}]"
    );
    kubernetes::grant(api.port(), "guest", &role).unwrap();
    let path = home.folder.path().join("guest");
    let cluster = kubernetes::cluster(api.port());
    kubernetes::write_kubeconfig(&path, &cluster, &format!("token: {GUEST}")).unwrap();
    let limited = format!("k8s://?kubeconfig={}", path.display());

    // The Role is enough for both slots of `job`, and for its period, but not for another name.
    let permit = "tenure run --limit 2 --slots-only job -- env TENURE_STORE=$TENURE_STORE";
    let full = output(
        &home,
        &limited,
        &format!("{permit} {permit} tenure run --limit 2 --slots-only -w 2 job true"),
    );
    assert_eq!(full.status.code(), Some(exit::BUSY), "{}", stderr(&full));
    assert!(output(&home, &limited, "tenure run --once-per 1d job false").status.success());
    let denied =
        stderr(&output(&home, &limited, "tenure run --limit 1 --slots-only -w 1h other true"));
    assert!(denied.contains(r#".lock-hash.tenure (the lock "other~"#), "{denied}");

    outlasts_a_restart(&home, &url, &mut api);
}

#[test]
fn an_endpoint_in_the_services_section_of_a_profile_gets_a_warning() {
    let minio = s3::start_minio().unwrap();
    let home = Home::new();
    let explicit = s3::url(minio.port(), "locks");
    let (url, used) = explicit.split_once("&endpoint=").unwrap();
    let other = used.replace("127.0.0.1", "localhost");
    let profiles = [("default", "other"), ("profile same", "same"), ("profile sts", "sts")].map(
        |(name, services)| format!("[{name}]\nendpoint_url = {used}\nservices = {services}\n"),
    );
    let config = profiles.concat()
        + &format!(
            "[services other]\nsts =\n  endpoint_url = {used}\ns3 =\n  # ours\n  endpoint_url = {other}\n\
         [services same]\ns3 =\n  endpoint_url = {used}/\n\
         [services sts]\ns3 =\n  a = b\nsts =\n  endpoint_url = {other}\n"
        );
    fs::write(home.folder.path().join("config"), config).unwrap();
    for (url, line, code, warns) in [
        (url, "tenure status job", exit::UNAVAILABLE, true),
        (url, "tenure store init", 0, true),
        (url, "tenure run job true", 0, true),
        (url, "AWS_PROFILE=same tenure status job", 0, false),
        (url, "AWS_PROFILE=sts tenure status job", 0, false),
        (url, &format!("AWS_ENDPOINT_URL={used} tenure status job"), 0, false),
        (&format!("{url}&profile=default"), "AWS_PROFILE=same tenure status job", 0, true),
        (&explicit, "tenure status job", 0, false),
    ] {
        let output = output(&home, url, &format!("AWS_CONFIG_FILE=config {line}"));
        let errors = stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{line}: {errors}");
        assert_eq!(
            errors.contains("`services`") && errors.contains("`endpoint`"),
            warns,
            "{line}: {errors}"
        );
    }
}
