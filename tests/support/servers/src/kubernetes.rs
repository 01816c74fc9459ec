//! Kubernetes' API server on etcd, with RBAC, and its scheduler.

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::Command,
    thread::sleep,
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, Result, ensure};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use tempfile::NamedTempFile;

use crate::{Place, Server, chosen, curl::curl, etcd, server::Recipe};

/// The namespace in which [`LOCKER`] has its Role.
pub const NAMESPACE: &str = "locks";
/// The token of a user who may do everything.
pub const ADMIN: &str = "admin-s3cr3t";
/// The token of a user with the Role of the store's page.
pub const LOCKER: &str = "locker-s3cr3t";
/// The token of the user `guest`, who has no rights.
pub const GUEST: &str = "guest-s3cr3t";

/// The page whose Role is tested.
const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/stores/kubernetes.md");

/// Starts etcd and the API server, and returns them in this order.
///
/// # Errors
///
/// One does not start.
pub fn start() -> Result<[Server; 2]> {
    let etcd = etcd::start(&[])?;
    let api = Server::start(ApiServer { etcd_port: etcd.port() })?;
    let port = api.port();
    request(port, "POST", "/api/v1/namespaces", &format!("metadata: {{name: {NAMESPACE}}}"))?;
    let page = fs::read_to_string(PAGE)?;
    let role = page.split("```yaml\n").nth(1).and_then(|block| block.split("```").next());
    grant(port, "locker", role.context("the store's page has no Role")?)?;
    Ok([etcd, api])
}

/// Creates `role`, which is YAML, in [`NAMESPACE`], and waits until it lets `user` read Leases.
///
/// # Errors
///
/// A request fails.
pub fn grant(port: u16, user: &str, role: &str) -> Result<()> {
    let rbac = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{NAMESPACE}");
    let name = role.split("name: ").nth(1).and_then(|rest| rest.split(['\n', '}']).next());
    let name = name.context("the Role has no name")?;
    request(port, "POST", &format!("{rbac}/roles"), role)?;
    let binding = format!(
        "metadata: {{name: {user}}}\nroleRef: {{kind: Role, name: {name}}}\n\
         subjects: [{{kind: User, name: {user}}}]"
    );
    request(port, "POST", &format!("{rbac}/rolebindings"), &binding)?;
    let review = format!(
        "spec: {{user: {user}, resourceAttributes: {{namespace: {NAMESPACE}, verb: get, \
         group: coordination.k8s.io, resource: leases, name: probe.tenure}}}}"
    );
    for _ in 0..600 {
        let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
        if request(port, "POST", path, &review)?.replace(' ', "").contains("\"allowed\":true") {
            return Ok(());
        }
        sleep(Duration::from_millis(100));
    }
    anyhow::bail!("the Role of {user} has no effect")
}

/// Sends a request as [`ADMIN`], with a body of YAML or JSON unless that is empty.
///
/// # Errors
///
/// The response has an error status.
pub fn request(port: u16, method: &str, path: &str, body: &str) -> Result<String> {
    let url = format!("https://127.0.0.1:{port}{path}");
    let login = format!("authorization: Bearer {ADMIN}");
    let mut args = vec!["-X", method, "-H", &login, &url];
    if !body.is_empty() {
        args.extend(["-H", "content-type: application/yaml", "--data-binary", body]);
    }
    curl(&args)
}

/// Writes a kubeconfig at `path`, in one step. `cluster` and `user` are fields of YAML's flow
/// style.
///
/// # Errors
///
/// The file cannot be written.
pub fn write_kubeconfig(path: &Path, cluster: &str, user: &str) -> Result<()> {
    let mut file = NamedTempFile::new_in(path.parent().context("no folder")?)?;
    write!(
        file,
        "apiVersion: v1\nkind: Config\ncurrent-context: test\n\
         clusters: [{{name: test, cluster: {{{cluster}}}}}]\nusers: [{{name: test, user: {{{user}}}}}]\n\
         contexts: [{{name: test, context: {{cluster: test, user: test, namespace: {NAMESPACE}}}}}]\n"
    )?;
    file.persist(path)?;
    Ok(())
}

/// Returns the `cluster` of [`write_kubeconfig`] for the API server, or a proxy, on `port`.
#[must_use]
pub fn cluster(port: u16) -> String {
    format!("server: 'https://127.0.0.1:{port}', insecure-skip-tls-verify: true")
}

/// Writes a kubeconfig for [`LOCKER`] into `folder`, and returns the store's address. If the file
/// cannot be written, connecting says so.
#[must_use]
pub fn url(port: u16, folder: &Path) -> String {
    let path = folder.join(format!("kubeconfig-{port}"));
    let _ = write_kubeconfig(&path, &cluster(port), &format!("token: {LOCKER}"));
    format!("kubernetes://{NAMESPACE}?kubeconfig={}", path.display())
}

/// Returns a client certificate and its key, as PEM, with which the user of [`LOCKER`] logs in to
/// `api` until `expiry`.
///
/// # Errors
///
/// The key of the server's CA cannot be read.
pub fn client_certificate(api: &Server, expiry: SystemTime) -> Result<[String; 2]> {
    let ca_key = KeyPair::from_pem(&fs::read_to_string(api.folder().join("clients.key"))?)?;
    let mut client = CertificateParams::default();
    let key = KeyPair::generate()?;
    client.distinguished_name.push(DnType::CommonName, "locker");
    client.not_after = expiry.into();
    Ok([client.signed_by(&key, &Issuer::new(client_ca(), ca_key))?.pem(), key.serialize_pem()])
}

fn client_ca() -> CertificateParams {
    let mut ca = CertificateParams::default();
    ca.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    ca
}

/// `kube-scheduler`, as a candidate that uses client-go's leader election.
#[derive(Debug)]
#[non_exhaustive]
pub struct Scheduler(pub Server);

impl Scheduler {
    /// Starts one, and returns when it competes for `lease` with a duration of `seconds`.
    ///
    /// # Errors
    ///
    /// The server does not start.
    pub fn start(api_port: u16, lease: &str, seconds: u64) -> Result<Self> {
        Server::start(Candidate { api_port, lease: lease.into(), seconds }).map(Self)
    }

    /// Returns whether it has become the leader. It exits if it ceases to be.
    #[must_use]
    pub fn has_led(&self) -> bool {
        let log = fs::read_to_string(self.0.folder().join("test.log")).unwrap_or_default();
        log.to_lowercase().contains("successfully acquired lease")
    }
}

struct Candidate {
    api_port: u16,
    lease: String,
    seconds: u64,
}

impl Recipe for Candidate {
    const NAME: &'static str = "kube-scheduler";

    fn prepare(&self, place: &Place) -> Result<()> {
        let user = format!("token: {ADMIN}");
        write_kubeconfig(&place.folder.join("kubeconfig"), &cluster(self.api_port), &user)
    }

    fn command(&self, place: &Place) -> Command {
        let mut scheduler = program(Self::NAME, place);
        scheduler.args(["--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=true"]);
        scheduler.args([
            format!("--leader-elect-resource-namespace={NAMESPACE}"),
            format!("--leader-elect-resource-name={}", self.lease),
            format!("--leader-elect-lease-duration={}s", self.seconds),
            format!("--leader-elect-renew-deadline={}s", self.seconds * 2 / 3),
            "--leader-elect-retry-period=1s".into(),
        ]);
        scheduler
    }

    fn is_ready(&self, _: &Place, log: &str) -> bool {
        log.to_lowercase().contains("attempting to acquire leader lease")
    }
}

struct ApiServer {
    etcd_port: u16,
}

impl Recipe for ApiServer {
    const NAME: &'static str = "kube-apiserver";

    fn prepare(&self, place: &Place) -> Result<()> {
        let users = format!("{ADMIN},admin,1,system:masters\n{LOCKER},locker,2\n{GUEST},guest,3\n");
        fs::write(place.folder.join("tokens.csv"), users)?;
        let key = KeyPair::generate()?;
        fs::write(place.folder.join("clients.crt"), client_ca().self_signed(&key)?.pem())?;
        fs::write(place.folder.join("clients.key"), key.serialize_pem())?;
        let mut openssl = Command::new("openssl");
        openssl.args(["ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out"]);
        ensure!(openssl.arg(place.folder.join("accounts.key")).status()?.success(), "no key");
        Ok(())
    }

    fn command(&self, place: &Place) -> Command {
        let mut server = program(Self::NAME, place);
        server.arg(format!("--etcd-servers=http://127.0.0.1:{}", self.etcd_port));
        server.arg(format!("--secure-port={}", place.port)).args([
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.0.0.0/24",
            "--cert-dir=.",
            "--token-auth-file=tokens.csv",
            "--client-ca-file=clients.crt",
            "--authorization-mode=RBAC",
            "--service-account-issuer=https://127.0.0.1",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
            // Debian's etcd lacks the progress notifications that the cache relies on.
            "--watch-cache=false",
        ]);
        server
    }

    fn is_ready(&self, place: &Place, log: &str) -> bool {
        if !log.contains("Serving securely") {
            return false;
        }
        sleep(Duration::from_millis(300));
        request(place.port, "GET", "/readyz", "").is_ok()
    }
}

/// Returns the command for one of Kubernetes' programs, which sees none of the user's settings.
fn program(name: &str, place: &Place) -> Command {
    let path: PathBuf = chosen::tool(chosen::KUBERNETES, "kubernetes", name);
    let mut command = Command::new(path);
    command.env_clear().env("HOME", &place.folder).current_dir(&place.folder);
    command
}
