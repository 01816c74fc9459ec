//! Gives the `reqsign` crate, which signs requests and finds credentials, its access to variables,
//! files, processes, HTTP and hashes.

use std::{
    fmt, fs,
    process::{Command, Stdio},
};

use bytes::Bytes;
use http::{Request, Response, Uri, uri::Scheme};
use reqsign_core::{
    CommandExecute, CommandOutput, Context, Error, FileRead, HttpSend, Result,
    crypto::CryptoProvider,
};
use ring::{digest, hmac};
use tenure_support::{blocking_pool::spawn_blocking, connecting, http::HttpClient, tls};

use crate::settings::{CONFIG_FILE, CREDENTIALS_FILE, Settings};

/// The made-up paths under which `reqsign` reads the normalised text of the AWS files.
const CONFIG: &str = "<config>";
const CREDENTIALS: &str = "<credentials>";

/// Returns a context without variables or a profile.
pub(crate) fn context() -> Context {
    Context::new().with_crypto(Host).with_file_read(Host).with_http_send(Host)
}

/// Returns a context in which `reqsign` sees `settings` instead of the AWS files themselves.
pub(crate) fn context_of(settings: &Settings) -> Context {
    let variables = settings.variables.clone();
    let variables =
        variables.with(CONFIG_FILE, Some(CONFIG)).with(CREDENTIALS_FILE, Some(CREDENTIALS));
    let [config, credentials] = settings.plain_files();
    let process = if cfg!(unix) { settings.get("credential_process") } else { None };
    let process = process.and_then(|line| shlex::split(&line.value)).unwrap_or_default();
    let profiles = Profiles { config, credentials, process };
    context().with_env(variables).with_file_read(profiles.clone()).with_command_execute(profiles)
}

/// The normalised text of the AWS files, and the selected profile's credential command.
#[derive(Clone)]
struct Profiles {
    config: String,
    credentials: String,
    /// The words of `credential_process` by the shell's rules. `reqsign` knows only double quotes.
    process: Vec<String>,
}

/// Hides the files, which hold secrets.
impl fmt::Debug for Profiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Profiles(..)")
    }
}

impl FileRead for Profiles {
    async fn file_read(&self, path: &str) -> Result<Vec<u8>> {
        match path {
            CONFIG => Ok(self.config.clone().into()),
            CREDENTIALS => Ok(self.credentials.clone().into()),
            _ => Host.file_read(path).await,
        }
    }
}

impl CommandExecute for Profiles {
    async fn command_execute(&self, program: &str, args: &[&str]) -> Result<CommandOutput> {
        let words: Vec<_> = self.process.iter().map(String::as_str).collect();
        let (program, args) = words.split_first().unwrap_or((&program, args));
        Host.command_execute(program, args).await
    }
}

/// This machine's files, processes, network and cryptography.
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
        // A service without TLS is local or absent, so it does not get the longer connect timeout.
        if tls.is_some() {
            client = client.with_connect_timeout(connecting::TIMEOUT);
        }
        *request.uri_mut() = uri.path_and_query().cloned().map_or_else(Uri::default, Uri::from);
        let answer = client.background_with_timeout(client.send(request)).await.map_err(failed)?;
        let mut response = Response::builder().status(answer.status);
        for (name, value) in answer.headers.lines().filter_map(|line| line.split_once(": ")) {
            response = response.header(name, value);
        }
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
