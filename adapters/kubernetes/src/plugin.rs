//! Runs a kubeconfig's `exec` plugin. `kube` would run it inside a request, and does not tell when
//! its result expires.

use std::process::{Command, Stdio};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use k8s_openapi::jiff::Timestamp;
use kube_client::config::{AuthInfo, ExecConfig, ExecInteractiveMode};
use serde_json::{Value, json};

/// The plugin's standard output holds a secret, and is never quoted.
const MALFORMED: &str = "the plugin's output is malformed";

/// Puts the plugin's token or certificate into `user`, and returns its expiry, if any. It blocks.
pub(crate) fn log_in(
    plugin: &ExecConfig,
    user: &mut AuthInfo,
) -> Result<Option<Timestamp>, String> {
    let output = command(plugin)?.output();
    let output = output.map_err(|error| format!("cannot run the plugin: {error}"))?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        return Err(format!("the plugin failed ({}): {said}", output.status));
    }
    // Like client-go, this accepts YAML as well as JSON.
    let output: Value = serde_saphyr::from_slice(&output.stdout).map_err(|_| MALFORMED)?;
    let status = output.get("status").ok_or(MALFORMED)?;
    let field = |name: &str| status[name].as_str().filter(|text| !text.is_empty());
    if let Some((certificate, key)) = field("clientCertificateData").zip(field("clientKeyData")) {
        user.client_certificate_data = Some(STANDARD.encode(certificate));
        user.client_key_data = Some(STANDARD.encode(format!("{key}\n")).into());
    } else {
        user.token = field("token").map(Into::into);
    }
    field("expirationTimestamp").map(str::parse).transpose().map_err(|_| MALFORMED.into())
}

fn command(plugin: &ExecConfig) -> Result<Command, String> {
    let mut command = Command::new(plugin.command.as_ref().ok_or("the plugin has no command")?);
    command.args(plugin.args.iter().flatten());
    let variables = plugin.env.iter().flatten();
    command.envs(variables.filter_map(|variable| variable.get("name").zip(variable.get("value"))));
    let is_interactive = plugin.interactive_mode != Some(ExecInteractiveMode::Never);
    if is_interactive {
        command.stdin(Stdio::inherit()).stderr(Stdio::inherit());
    }
    let mut spec = json!({ "interactive": is_interactive });
    if plugin.provide_cluster_info {
        spec["cluster"] = json!(plugin.cluster);
    }
    let input = json!({ "apiVersion": plugin.api_version, "kind": "ExecCredential", "spec": spec });
    command.env("KUBERNETES_EXEC_INFO", input.to_string());
    for name in plugin.drop_env.iter().flatten() {
        command.env_remove(name);
    }
    Ok(command)
}
