//! Tests which access key, region and server the AWS files and variables select.
//!
//! A mock server plays S3, STS and the credentials endpoint of a container that has a role. Each
//! key's ID tells where it came from, such as `DEV`, `VARIABLE` or `ROLE`. The mock rejects S3
//! requests with "KEY in REGION with TOKEN_LENGTH", and the tests look for that in the error.

use std::{
    fs,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{TcpListener, TcpStream},
    thread,
};

use crate::support::{Home, stderr};

const KEYS: &str = "aws_access_key_id = DEV\naws_secret_access_key = hunter2\n";
const KEY_VARIABLES: &str = "AWS_ACCESS_KEY_ID=VARIABLE AWS_SECRET_ACCESS_KEY=hunter2";
const DEV: &str = "AWS_PROFILE=dev";

const ROLE: &str = "role_arn = arn:aws:iam::000000000000:role/job\n";

/// Answers one request. An unsigned request gets the container's key `ROLE`, and a request to STS
/// gets an assumed role. Any other is rejected with its key, region and session token's length.
fn answer(mut stream: &TcpStream) -> io::Result<u64> {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let after = |text| head.iter().find_map(|line| Some(line.split_once(text)?.1));
    let (status, body) = match after("Credential=") {
        None => (200, key_json("ROLE")),
        Some(scope) => {
            // The scope is KEY/DATE/REGION/SERVICE/….
            let scope: Vec<_> = scope.split('/').collect();
            let key = scope[0];
            let region = scope[2];
            if scope[3] == "sts" {
                (200, assumed_role(key, region))
            } else {
                let token = after("x-amz-security-token: ").map(str::len);
                let text = format!("{key} in {region} with {token:?}");
                (400, format!("<Error><Code>Seen</Code><Message>{text}</Message></Error>"))
            }
        }
    };

    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 {status} -\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}"
    )?;
    io::copy(&mut stream, &mut io::sink())
}

/// Returns a key whose ID shows who has asked for it, and in which region.
fn assumed_role(caller: &str, region: &str) -> String {
    let id = format!("ASSUMED_BY_{caller}_IN_{}", region.replace('-', "_"));
    format!(
        "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>{id}</AccessKeyId>\
         <SecretAccessKey>hunter2</SecretAccessKey><SessionToken>abc</SessionToken>\
         <Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult>\
         </AssumeRoleResponse>"
    )
}

fn key_json(id: &str) -> String {
    format!(
        r#"{{"Version":1,"AccessKeyId":"{id}","SecretAccessKey":"hunter2","Token":"","Expiration":"2999-01-01T00:00:00Z"}}"#
    )
}

/// Runs `tenure status` after the shell words `before`, and looks for `expected` in its error.
/// `config` and `credentials` are the contents of those two files in `~/.aws`.
#[track_caller]
fn check(before: &str, config: &str, credentials: &str, expected: &str) {
    let home = Home::new();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let _client_is_gone = answer(&stream);
        }
    });

    let folder = home.folder.path().join(".aws");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("config"), config).unwrap();
    fs::write(folder.join("credentials"), credentials).unwrap();
    let mut shell = home.shell(&format!("{before} tenure status job"));
    shell.env("TENURE_STORE", "s3://bucket").env("AWS_EC2_METADATA_DISABLED", "true");
    shell.env("AWS_ENDPOINT_URL", &server).env("AWS_CONTAINER_CREDENTIALS_FULL_URI", &server);
    let error = stderr(&shell.output().unwrap());
    assert!(
        error.contains(expected) && !error.contains("hunter2"),
        "{before}\n{config}\n{credentials}\n{error}"
    );
}

#[test]
fn a_profiles_key_is_used_however_it_is_written() {
    for keys in [
        "AWS_ACCESS_KEY_ID=DEV\r\nAWS_SECRET_ACCESS_KEY=hunter2",
        "  aws_access_key_id = DEV\n    # old\n  aws_secret_access_key: hunter2\n",
        &format!("folder = C:\\\n{KEYS}aws_session_token =\n"),
    ] {
        check(DEV, "", &format!("[dev]\n{keys}"), "DEV in us-east-1 with None");
        check(DEV, &format!("[profile 'dev']\n{keys}"), "[dev]\nregion = r", "DEV in r");
    }
    check("", "", &format!("[default]\n{KEYS}aws_security_token = abc"), "with Some(3)");
    check(&format!("{KEY_VARIABLES} AWS_SECURITY_TOKEN=abc"), "", "", "with Some(3)");
}

#[test]
fn a_missing_profile_is_an_error_unless_there_are_other_keys() {
    let missing = "the profile `dev` was not found";
    check(DEV, "[dev]", "[profile dev]", missing);
    check("AWS_PROFILE=default", "", "", "/.aws/credentials");
    check(&format!("{KEY_VARIABLES} TENURE_STORE=s3://b?profile=dev"), "", "", missing);
    check(&format!("{KEY_VARIABLES} {DEV}"), "", "", "VARIABLE in");
    check(&format!("{DEV} TENURE_STORE=s3://URL:hunter2@b"), "", "", "URL in");
    check("TENURE_STORE=s3://URL:hunter2@b?profile=dev", "", "", "URL in");
    check(DEV, "[profile dev]", "", "ROLE in");
    check("AWS_PROFILE=", "", "", "ROLE in");
    check("TENURE_STORE=s3://b?profile=", "", &format!("[default]\n{KEYS}"), "ROLE in");
}

#[test]
fn the_role_does_not_replace_an_unusable_login() {
    let nested = KEYS.replace('\n', "\n ");
    check("", "", &format!("[default]\n{nested}"), "credentials, line 2: aws_access_key_id needs");
    check("AWS_ACCESS_KEY_ID=A", "", "", "without AWS_SECRET_ACCESS_KEY");
    check("", "[default]\nlogin_session = a", "", "config, line 2: login_session is not");
    check("", "[default]\nweb_identity_token_file = a", "", "is not supported");
}

#[test]
fn a_malformed_file_is_an_error_only_if_it_is_needed() {
    let url = r#"TENURE_STORE="s3://b?region=r&endpoint=$AWS_ENDPOINT_URL""#;
    check(url, "", "[default]\nhunter2", "credentials, line 2: expected KEY = VALUE");
    check(&format!("{url} {KEY_VARIABLES}"), "[", "[", "VARIABLE in r");
}

#[test]
fn a_credential_process_runs_from_either_file_and_gets_no_input() {
    let script = r#"'read line || echo "$0"'"#;
    let process = format!("credential_process = sh -c {script} '{}'", key_json("PROCESS"));
    check("echo data |", "", &format!("[default]\n{process}"), "PROCESS in");
    let pod = "AWS_ROLE_ARN=arn:aws:iam::000000000000:role/pod AWS_WEB_IDENTITY_TOKEN_FILE=absent";
    let before = format!("{pod} TENURE_STORE=s3://b?profile=dev");
    check(&before, &format!("[profile dev]\n{process}"), "", "PROCESS in");
}

#[test]
fn the_setting_that_ignores_endpoints_gets_a_warning() {
    let warning = "`ignore_configured_endpoint_urls`";
    check("", "[default]\nignore_configured_endpoint_urls = True", "", warning);
    for expected in [warning, "ROLE in"] {
        check("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", "", "", expected);
    }
}

#[test]
fn a_role_without_a_region_is_assumed_in_that_of_the_address() {
    let config = format!("[default]\n{ROLE}source_profile = dev\n");
    let keys = format!("[dev]\n{KEYS}");
    let url = "TENURE_STORE=s3://b?region=eu-west-1";
    check(url, &config, &keys, "ASSUMED_BY_DEV_IN_eu_west_1 in eu-west-1 with Some(3)");
    check("", &config, &keys, "ASSUMED_BY_DEV_IN_us_east_1 in us-east-1");
}

#[test]
fn a_role_can_be_its_own_source_if_it_has_a_key() {
    let config = format!("[profile dev]\n{ROLE}source_profile = dev\nregion = eu-west-1\n");
    check(DEV, &config, &format!("[dev]\n{KEYS}"), "ASSUMED_BY_DEV_IN_eu_west_1 in");
    check(DEV, &format!("{config}{KEYS}"), "", "ASSUMED_BY_DEV_IN_eu_west_1 in");
    check(DEV, &config, "", "config, line 3: source_profile leads to a cycle");
}

#[test]
fn roles_are_assumed_in_a_chain_that_must_end_at_a_key() {
    let chain = format!(
        "[default]\n{ROLE}source_profile = middle\n[profile middle]\n{ROLE}source_profile = dev\n"
    );
    check("", &chain, &format!("[dev]\n{KEYS}"), "ASSUMED_BY_ASSUMED_BY_DEV_IN");
    check("", &chain, "[dev]", "config, line 3: source_profile leads to no key");
    check("", &chain, "", "the profile `dev` was not found");
    check("", &format!("[default]\n{ROLE}"), "", "line 2: role_arn needs source_profile");
    check("", &format!("[default]\n{ROLE}credential_source = a"), "", "is not supported");
}

#[test]
fn sso_settings_without_an_account_belong_to_the_credential_process() {
    let sso = "[default]\nsso_start_url = http://127.0.0.1:1\nsso_region = eu-west-1\n";
    let process = format!("credential_process = echo '{}'", key_json("PROCESS"));
    check("", &format!("{sso}{process}"), "", "PROCESS in");
    check("", sso, "", "missing sso_account_id");
}
