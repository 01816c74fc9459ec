//! Runs a kubeconfig's `exec` plugin. `kube` would run it inside a request, and does not tell when
//! its result expires.

use std::{
    io::{IsTerminal as _, stdin},
    process::{Command, Stdio},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use k8s_openapi::jiff::Timestamp;
use kube_client::config::{AuthInfo, ExecConfig, ExecInteractiveMode};
use serde_json::{Value, json};

/// The error for unusable output. It does not quote the output, which holds a secret.
const MALFORMED: &str = "the plugin's output is malformed";

/// When a plugin runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Occasion {
    /// While the store connects, when the plugin may prompt the user.
    Connect,
    /// In the background, while the program may be reading its input.
    Refresh,
}

/// Puts the plugin's token and certificate into `user`, and returns its expiry, if any. It blocks.
pub(crate) fn log_in(
    plugin: &ExecConfig,
    user: &mut AuthInfo,
    occasion: Occasion,
) -> Result<Option<Timestamp>, String> {
    let output = command(plugin, occasion)?.output();
    let output = output.map_err(|error| format!("cannot run the plugin: {error}"))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!("the plugin failed ({}): {stderr}", output.status));
    }
    // Like client-go, this accepts YAML as well as JSON.
    let output: Value = serde_saphyr::from_slice(&output.stdout).map_err(|_| MALFORMED)?;
    let status = output.get("status").ok_or(MALFORMED)?;
    let field = |name: &str| status[name].as_str().filter(|text| !text.is_empty());
    if let Some((certificate, key)) = field("clientCertificateData").zip(field("clientKeyData")) {
        user.client_certificate_data = Some(STANDARD.encode(certificate));
        user.client_key_data = Some(STANDARD.encode(format!("{key}\n")).into());
    }
    user.token = field("token").map(Into::into);
    field("expirationTimestamp").map(str::parse).transpose().map_err(|_| MALFORMED.into())
}

fn command(plugin: &ExecConfig, occasion: Occasion) -> Result<Command, String> {
    let mut command = Command::new(plugin.command.as_ref().ok_or("the plugin has no command")?);
    command.args(plugin.args.iter().flatten());
    let variables = plugin.env.iter().flatten();
    command.envs(variables.filter_map(|variable| variable.get("name").zip(variable.get("value"))));
    let may_prompt = plugin.interactive_mode != Some(ExecInteractiveMode::Never);
    if may_prompt {
        // Even without input, it may show a link at which to log in.
        command.stderr(Stdio::inherit());
    }
    // The plugin inherits standard input only if that is a terminal, and never in a refresh. Input
    // from a pipe or a file is the program's own data.
    let is_interactive = may_prompt && occasion == Occasion::Connect && stdin().is_terminal();
    command.stdin(if is_interactive { Stdio::inherit() } else { Stdio::null() });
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

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_kept_beside_a_certificate() {
        let output = "status: {token: a, clientCertificateData: b, clientKeyData: c}";
        let plugin =
            serde_json::from_value(json!({ "command": "echo", "args": [output] })).unwrap();
        let mut user = AuthInfo::default();
        log_in(&plugin, &mut user, Occasion::Refresh).unwrap();
        assert!(user.token.is_some() && user.client_key_data.is_some());
    }
}
