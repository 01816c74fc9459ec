//! The Kubernetes manifests, on a real API server. There is no kubelet, so the tests start each
//! container's command line themselves, with the files and variables that a pod would get.

use std::{fs, process::Command};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use serde_json::Value;
use tenure_servers::{
    Server,
    kubernetes::{self, NAMESPACE},
    output, until,
};

use crate::{
    release,
    root::Root,
    support::{Running, stderr},
};

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

#[test]
#[ignore = "needs the release files"]
fn the_cron_job_runs_once_per_period() {
    let cluster = Cluster::start();
    let pod = cluster.cron_job_pod();
    let first = pod.command().output().unwrap();
    assert!(first.status.success() && first.stderr.is_empty(), "{}", stderr(&first));
    let first = String::from_utf8(first.stdout).unwrap();
    assert!(first.starts_with("backup of 2"), "{first}");
    // The second run prints nothing, or the next period if one has begun in between.
    assert_ne!(output(&mut pod.command()).unwrap(), first.trim());
}

#[test]
#[ignore = "needs the release files"]
fn the_deployment_has_one_leader_and_hands_over_when_its_pod_is_deleted() {
    let cluster = Cluster::start();
    let deployment = cluster.create(&manifest("deployment.yaml"));
    let script = "echo leading with $TENURE_TOKEN; exec busybox sleep 1000";
    let pod = cluster.pod(&deployment["spec"]["template"]["spec"], script);
    let mut first = Running::of(&mut pod.command());
    assert_eq!(first.line(), "leading with 1");
    let mut second = Running::of(&mut pod.command());
    second.expect_stderr("waiting for");

    // The kubelet sends TERM to process 1, which is the only child of `unshare`.
    let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", first.pid())).unwrap();
    kill(Pid::from_raw(children.trim().parse().unwrap()), Signal::SIGTERM).unwrap();
    assert_eq!(first.code(), 143);
    assert_eq!(second.line(), "leading with 2");
}

#[test]
#[ignore = "needs the release files"]
fn the_role_has_no_verb_to_spare() {
    let cluster = Cluster::start();
    let pod = cluster.cron_job_pod();
    let path = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{NAMESPACE}/roles/tenure");
    let verbs = cluster.request("GET", &path, "")["rules"][0]["verbs"].take();
    let verbs: Vec<String> = serde_json::from_value(verbs).unwrap();
    for removed in &verbs {
        let others: Vec<_> = verbs.iter().filter(|verb| *verb != removed).collect();
        let mut role = cluster.request("GET", &path, "");
        role["rules"][0]["verbs"] = serde_json::json!(others);
        cluster.request("PUT", &path, &role.to_string());
        until("the Role has changed", || Ok(!cluster.allows(removed))).unwrap();

        let refused = pod.command().output().unwrap();
        // Without `update` the job still runs, but is neither recorded nor released.
        let code = if removed == "update" { 0 } else { 69 };
        assert_eq!(refused.status.code(), Some(code), "without {removed}: {}", stderr(&refused));
        assert!(stderr(&refused).contains(&format!("cannot {removed}")), "{}", stderr(&refused));
    }
}

fn manifest(name: &str) -> String {
    fs::read_to_string(release::source("examples/containers").join(name)).unwrap()
}

/// An API server that has the objects of `rbac.yaml`.
struct Cluster {
    api: Server,
    _etcd: Server,
}

impl Cluster {
    fn start() -> Self {
        let [_etcd, api] = kubernetes::start().unwrap();
        let cluster = Self { api, _etcd };
        // The other tests' Role has the same name.
        let rbac = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{NAMESPACE}");
        cluster.request("DELETE", &format!("{rbac}/roles/tenure"), "");
        for document in manifest("rbac.yaml").split("\n---\n") {
            cluster.create(document);
        }
        until("the Role has an effect", || Ok(cluster.allows("get"))).unwrap();
        cluster
    }

    /// Creates the object of a YAML document. An unknown or repeated field is an error.
    fn create(&self, document: &str) -> Value {
        let field = |key| document.lines().find_map(|line| line.strip_prefix(key)).unwrap();
        let version = field("apiVersion: ");
        let kind = field("kind: ").to_lowercase();
        let api = if version.contains('/') { "apis" } else { "api" };
        let path =
            format!("/{api}/{version}/namespaces/{NAMESPACE}/{kind}s?fieldValidation=Strict");
        self.request("POST", &path, document)
    }

    fn allows(&self, verb: &str) -> bool {
        let review = format!(
            "spec: {{user: 'system:serviceaccount:{NAMESPACE}:tenure', resourceAttributes: \
             {{namespace: {NAMESPACE}, verb: {verb}, group: coordination.k8s.io, resource: leases}}}}"
        );
        let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        self.request("POST", path, &review)["status"]["allowed"] == true
    }

    fn cron_job_pod(&self) -> Pod {
        let job = self.create(&manifest("cronjob.yaml"));
        let spec = &job["spec"]["jobTemplate"]["spec"]["template"]["spec"];
        let pod = self.pod(spec, "echo backup of $TENURE_PERIOD_START");
        for (option, field) in [("--schedule", "schedule"), ("--tz", "timeZone")] {
            let mut value = pod.args.iter().skip_while(|word| *word != option).skip(1);
            assert_eq!(value.next().map(String::as_str), job["spec"][field].as_str());
        }
        pod
    }

    /// Prepares the pod of `spec`, with `script` as the program at the end of its command line.
    fn pod(&self, spec: &Value, script: &str) -> Pod {
        let container = &spec["containers"][0];
        let args: Vec<String> = serde_json::from_value(container["command"].clone()).unwrap();
        let root = Root::new();
        root.add_script(args.last().unwrap(), script);

        let account = spec["serviceAccountName"].as_str().unwrap();
        let path = format!("/api/v1/namespaces/{NAMESPACE}/serviceaccounts/{account}/token");
        let token = self.request("POST", &path, "spec: {}");
        root.write(&format!("{ACCOUNT}/token"), token["status"]["token"].as_str().unwrap());
        root.write(&format!("{ACCOUNT}/namespace"), NAMESPACE);
        let authority = fs::read_to_string(self.api.folder().join("apiserver.crt")).unwrap();
        root.write(&format!("{ACCOUNT}/ca.crt"), &authority);

        let variable = |it: &Value| ["name", "value"].map(|key| it[key].as_str().unwrap().into());
        let mut variables: Vec<_> =
            container["env"].as_array().unwrap().iter().map(variable).collect();
        variables.push(["KUBERNETES_SERVICE_HOST".into(), "127.0.0.1".into()]);
        variables.push(["KUBERNETES_SERVICE_PORT".into(), self.api.port().to_string()]);
        Pod { root, args, variables }
    }

    fn request(&self, method: &str, path: &str, body: &str) -> Value {
        let response = kubernetes::request(self.api.port(), method, path, body).unwrap();
        serde_json::from_str(&response).unwrap()
    }
}

struct Pod {
    root: Root,
    args: Vec<String>,
    variables: Vec<[String; 2]>,
}

impl Pod {
    fn command(&self) -> Command {
        let mut command = self.root.command(&[]);
        command.args(&self.args).envs(self.variables.iter().map(|[name, value]| (name, value)));
        command
    }
}
