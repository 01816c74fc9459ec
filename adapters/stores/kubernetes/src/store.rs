use std::sync::Arc;

use http::Method;
use serde_json::json;
use tenure_store::{ConnectError, ErrorKind, Failover, Fairness, Fencing, Guarantees, Tenancy};
use tenure_support::record::{Backend as _, RecordStore, probe};

use crate::{api::Api, namespace::Namespace, version::check_stamps};

/// A store that keeps each lock as a Kubernetes Lease. Clones share up to four connections.
#[derive(Clone, Debug)]
pub struct KubernetesStore(Arc<RecordStore<Namespace>>);

impl KubernetesStore {
    /// Connects to `kubernetes://NAMESPACE`, and checks that this client may use Leases there.
    ///
    /// The cluster is that of the option `kubeconfig`, of `KUBECONFIG` or of `~/.kube/config`, in the
    /// option `context` or the current one. Without a kubeconfig it is the pod's own. An empty
    /// namespace means the context's or the pod's.
    ///
    /// This installs ring as the process's rustls provider if there is none. It and all other
    /// methods require a tokio runtime.
    ///
    /// # Errors
    ///
    /// [`ConnectError::Invalid`] if the URL or the kubeconfig is unusable;
    /// [`ConnectError::Unreachable`] if the API server does not respond in time, denies access or
    /// has no such namespace; [`ConnectError::Unsafe`] if it ignores `resourceVersion`.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let mut namespace = Namespace::new(Api::new(url).await?);
        let mut guarantees =
            Guarantees::new(Fencing::Durable, Tenancy::Term, Failover::Keeps, Fairness::None);
        guarantees.findings.extend(probe(&namespace).await?);
        match check_stamps(&namespace.api).await {
            Ok(()) => namespace.trusts_stamps = true,
            Err(finding) => guarantees.findings.push(finding),
        }
        guarantees.findings.extend_from_slice(&namespace.api.findings);
        let scope = namespace.to_string();
        Ok(Self(Arc::new(RecordStore::new(namespace, guarantees, scope))))
    }
}

tenure_support::delegate_record_store!(KubernetesStore);

/// Creates the URL's namespace unless it exists, which needs permission, and checks the server.
///
/// # Errors
///
/// As for [`KubernetesStore::connect`], or if the namespace cannot be created.
pub async fn init(url: &str) -> Result<(), ConnectError> {
    let namespace = Namespace::new(Api::new(url).await?);

    // Only a missing namespace needs to be created. Any other result of the probe is final.
    match probe(&namespace).await {
        Err(error) if error.kind() == ErrorKind::NotInitialised => {}
        checked => return checked.map(drop),
    }
    let metadata = json!({ "name": namespace.api.namespace });
    let body = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": metadata });
    let create = namespace.api.send(Method::POST, "/api/v1/namespaces", Some(&body));
    let answer = namespace.background(create).await.map_err(ConnectError::Unreachable)?;
    // Status 409 means that another client has just created the namespace.
    if !matches!(answer.response.status, 201 | 409) {
        return Err(ConnectError::Unreachable(namespace.api.error(&answer, false, None)));
    }
    probe(&namespace).await.map(drop)
}
