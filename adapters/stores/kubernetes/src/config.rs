//! Finds the cluster and the credentials, as `kubectl` does. These functions block.
//!
//! The files in `KUBECONFIG` that exist are merged, an empty setting counts as absent, and relative
//! paths start at the kubeconfig's folder. A client never switches to another server.

use std::{env, path::PathBuf, time::Duration};

use kube_client::Config;
use tenure_store::{ConnectError, StoreAddress, StoreUrl, expand_home};
use tenure_support::connecting;

use crate::{certificates, kubeconfig, name::is_label};

const EXPECTED: &str = "kubernetes://NAMESPACE?kubeconfig=FILE&context=NAME";

/// The settings in an address, which say where the cluster's configuration comes from.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// `None` selects the context's namespace, or the pod's.
    pub(crate) namespace: Option<String>,
    pub(crate) connect_timeout: Duration,
    kubeconfig: Option<PathBuf>,
    context: Option<String>,
    /// Whether the pod's service account was chosen.
    is_pod: bool,
}

impl Source {
    pub(crate) fn parse(url: &str) -> Result<Self, ConnectError> {
        let invalid = |cause| Err(ConnectError::Invalid(format!("{cause}: write {EXPECTED}")));
        let url = StoreAddress::resolve("kubernetes", url)?;
        let url = StoreUrl::parse(url.expose());
        let mut url = url.map_err(|error| error.for_store("Kubernetes", EXPECTED))?;
        if url.scheme() != "kubernetes" || !matches!(url.path(), "" | "/") {
            return invalid(
                "a Kubernetes address names only a namespace; the Lease is the lock's name",
            );
        }
        if url.user().is_some() || url.password().is_some() {
            return invalid("Kubernetes credentials come from a kubeconfig or the service account");
        }
        let namespace = match url.hosts() {
            [] => None,
            [host] if host.port().is_none() && is_label(host.name()) => Some(host.name().into()),
            _ => return invalid("a namespace has only lower-case letters, digits and -"),
        };
        let [kubeconfig, context] = ["kubeconfig", "context"].map(|name| url.options().take(name));
        let connect_timeout = connecting::take_timeout(url.options())?;
        url.options().refuse_rest("kubeconfig, context, connect_timeout")?;
        Ok(Self {
            namespace,
            connect_timeout,
            kubeconfig: kubeconfig.map(expand_home),
            context,
            is_pod: false,
        })
    }

    /// Reads the kubeconfig, or the pod's settings if there is none. A broken kubeconfig is an
    /// error and does not fall back to the pod, which may be in another cluster. Later calls use
    /// the same context or service account as the first.
    pub(crate) fn load(&mut self) -> Result<Config, ConnectError> {
        let has_default = env::var_os("KUBECONFIG").is_some_and(|paths| !paths.is_empty())
            || kubeconfig::default_path().is_some_and(|path| path.exists());
        let mut kubeconfig = match &self.kubeconfig {
            Some(path) => kubeconfig::read(path)?,
            None if !self.is_pod && (has_default || self.context.is_some()) => {
                kubeconfig::read_default()?
            }
            None => {
                self.is_pod = true;
                return Config::incluster().map_err(|error| {
                    ConnectError::Invalid(format!(
                        "there is no kubeconfig, and this is not a pod with a service account \
                         ({error}): set KUBECONFIG, or add kubeconfig=FILE to the address"
                    ))
                });
            }
        };

        kubeconfig.current_context = self.context.clone().or(kubeconfig.current_context);
        self.context.clone_from(&kubeconfig.current_context);
        certificates::embed_ca(&mut kubeconfig)?;
        Config::try_from(kubeconfig).map_err(kubeconfig::unusable)
    }
}
