//! Finds an S3 endpoint in the `services` section of an AWS profile.
//!
//! It is only reported. Released clients ignore it, and would not exclude a client that used it.

use reqsign_aws_v4::Profile;
use reqsign_core::Context;

pub(crate) const WARNING: &str = "the S3 endpoint in the `services` section of the AWS profile is \
    ignored, so the locks are not on the server that the AWS tools use: name the server with the \
    option `endpoint`, in the address of every client";

/// Returns the endpoint that the AWS tools take from the profile's `services` section, if any.
pub(crate) async fn endpoint(profile: &Profile, context: &Context) -> Option<String> {
    let variable = |name| context.env_var(name).filter(|value| !value.is_empty());
    if variable("AWS_ENDPOINT_URL_S3").or_else(|| variable("AWS_ENDPOINT_URL")).is_some() {
        return None;
    }
    let path = variable("AWS_CONFIG_FILE").unwrap_or_else(|| "~/.aws/config".into());
    let file = context.file_read(&context.expand_home_dir(&path)?).await.ok()?;
    let file = String::from_utf8_lossy(&file);
    // `Profile` lacks a section with a quoted name, and `[profile default]`.
    let name = setting(&file, ("profile", profile.name()), None, "services")
        .or_else(|| profile.get("services").map(without_comment))?;
    setting(&file, ("services", name), Some("s3"), "endpoint_url").map(Into::into)
}

/// Returns the value of `key` in the `section` of this kind and name, indented below `parent`.
fn setting<'a>(
    file: &'a str,
    section: (&str, &str),
    parent: Option<&str>,
    key: &str,
) -> Option<&'a str> {
    let (mut in_section, mut outer, mut found) = (false, None, None);
    for line in file.lines() {
        let (indent, line) = (line.len() - line.trim_start().len(), without_comment(line));
        if let Some((header, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            let words = header.trim().split_once(char::is_whitespace);
            in_section = words.is_some_and(|(kind, name)| {
                (kind, name.trim().trim_matches(['"', '\''])) == section
            });
            outer = None;
        } else if let Some((name, value)) = line.split_once('=').filter(|_| in_section) {
            let above = outer.filter(|(depth, _)| *depth < indent);
            if above.map(|(_, name)| name) == parent && name.trim().eq_ignore_ascii_case(key) {
                found = Some(value.trim());
            }
            outer = above.or_else(|| Some((indent, name.trim())));
        }
    }
    found.filter(|value| !value.is_empty())
}

fn without_comment(line: &str) -> &str {
    line.split(['#', ';']).next().unwrap_or_default().trim()
}
