//! Recognises a Kubernetes pod, which sees neither its CronJob's time zone nor other pods' files.

use std::env;

/// Returns whether this process runs in a pod. Kubernetes sets this variable in every container.
pub(crate) fn is_inside() -> bool {
    env::var_os("KUBERNETES_SERVICE_HOST").is_some()
}
