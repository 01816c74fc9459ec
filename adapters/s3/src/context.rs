//! The variables, files, processes, HTTP and hashes that the signer and its credential chain use.

use std::{
    collections::HashMap,
    env, fs,
    path::PathBuf,
    process::{Command, Stdio},
};

use bytes::Bytes;
use http::{Request, Response, Uri, uri::Scheme};
use reqsign_core::{
    CommandExecute, CommandOutput, Context, Env, Error, FileRead, HttpSend, OsEnv, Result,
    crypto::CryptoProvider,
};
use ring::{digest, hmac};
use tenure_support::{blocking_pool::spawn_blocking, connecting, http::HttpClient, tls};

pub(crate) fn context() -> Context {
    let context = Context::new().with_env(OsEnv).with_crypto(Host);
    context.with_file_read(Host).with_http_send(Host).with_command_execute(Host)
}

/// The environment without its empty variables, which configure no source of credentials.
#[derive(Debug)]
pub(crate) struct Variables {
    /// Replaces `AWS_PROFILE`. The web identity provider has no other way to be given a profile.
    pub(crate) profile: Option<String>,
}

const PROFILE: &str = "AWS_PROFILE";

impl Env for Variables {
    fn var(&self, key: &str) -> Option<String> {
        let profile = self.profile.clone().filter(|_| key == PROFILE);
        let disables_file = matches!(key, "AWS_CONFIG_FILE" | "AWS_SHARED_CREDENTIALS_FILE");
        profile.or_else(|| OsEnv.var(key)).filter(|value| disables_file || !value.is_empty())
    }

    fn vars(&self) -> HashMap<String, String> {
        // `OsEnv` panics if any variable is not UTF-8.
        let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        let names = names.chain([PROFILE.to_owned()]);
        names.filter_map(|name| self.var(&name).map(|value| (name, value))).collect()
    }

    fn home_dir(&self) -> Option<PathBuf> {
        OsEnv.home_dir()
    }
}

#[derive(Debug)]
struct Host;

fn failed(error: impl ToString) -> Error {
    Error::unexpected(error.to_string())
}

impl FileRead for Host {
    async fn file_read(&self, path: &str) -> Result<Vec<u8>> {
        // The chain looks at the source to tell a missing file from an unreadable one.
        fs::read(path).map_err(|error| failed(format!("cannot read {path}")).with_source(error))
    }
}

impl HttpSend for Host {
    async fn http_send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>> {
        let uri = request.uri().clone();
        let tls = (uri.scheme() != Some(&Scheme::HTTP)).then(tls::Settings::default);
        let host = uri.authority().map_or("", |host| host.as_str());
        let mut client = HttpClient::new(host, tls.as_ref()).map_err(failed)?;
        // A service without TLS is on this host or link, or absent.
        if tls.is_some() {
            client = client.with_connect_timeout(connecting::TIMEOUT);
        }
        *request.uri_mut() = uri.path_and_query().cloned().map_or_else(Uri::default, Uri::from);
        let answer = client.background_with_timeout(client.send(request)).await.map_err(failed)?;
        let headers = answer.headers.lines().filter_map(|line| line.split_once(": "));
        let response = Response::builder().status(answer.status);
        let response = headers.fold(response, |response, (name, text)| response.header(name, text));
        response.body(answer.body).map_err(failed)
    }
}

impl CommandExecute for Host {
    async fn command_execute(&self, program: &str, args: &[&str]) -> Result<CommandOutput> {
        let mut command = Command::new(program);
        command.args(args).stdin(Stdio::null());
        let output = spawn_blocking(move || command.output()).await.map_err(failed)?;
        let output = output.map_err(|error| failed(format!("cannot run {program}: {error}")))?;
        let status = output.status.code().unwrap_or(-1);
        Ok(CommandOutput { status, stdout: output.stdout, stderr: output.stderr })
    }
}

impl CryptoProvider for Host {
    fn sha1(&self, input: &[u8]) -> Result<[u8; 20]> {
        digest::digest(&digest::SHA1_FOR_LEGACY_USE_ONLY, input).as_ref().try_into().map_err(failed)
    }

    fn sha256(&self, input: &[u8]) -> Result<[u8; 32]> {
        digest::digest(&digest::SHA256, input).as_ref().try_into().map_err(failed)
    }

    fn hmac_sha1(&self, key: &[u8], input: &[u8]) -> Result<[u8; 20]> {
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, key);
        hmac::sign(&key, input).as_ref().try_into().map_err(failed)
    }

    fn hmac_sha256(&self, key: &[u8], input: &[u8]) -> Result<[u8; 32]> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, key);
        hmac::sign(&key, input).as_ref().try_into().map_err(failed)
    }
}
