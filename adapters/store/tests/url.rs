//! The shared address parser.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use tenure_store::{AtAfterSlash, ConnectError, StoreError, StoreUrl, TlsFiles, UrlError};

const RULES: [AtAfterSlash; 3] =
    [AtAfterSlash::Refuse, AtAfterSlash::EndsLogin, AtAfterSlash::InPath];

fn password(url: &StoreUrl) -> Option<&str> {
    url.password().map(|password| password.expose())
}

#[test]
fn every_part_is_split_and_decoded() {
    let mut url =
        StoreUrl::parse("x+y://a%40b:p%2Fq@one:1,[::1]:2,%2Frun/d%20b?k=v%26+&k=w").unwrap();
    assert_eq!((url.scheme(), url.user(), password(&url)), ("x+y", Some("a@b"), Some("p/q")));
    let hosts: Vec<_> = url.hosts().iter().map(|host| host.with_default_port(9)).collect();
    assert_eq!(hosts, ["one:1", "[::1]:2", "/run:9"]);
    assert_eq!((url.path(), url.raw_path()), ("/d b", "/d%20b"));
    assert_eq!(url.options().take_all("k"), ["v&+", "w"]);
    assert_eq!(url.to_string(), "x+y://one:1,[::1]:2,%2Frun/d%20b");
}

#[test]
fn password_may_contain_unescaped_at_colon_hash_and_percent() {
    let url = StoreUrl::parse("x://u:1#a@b:c%zz@host/db").unwrap();
    assert_eq!(password(&url), Some("1#a@b:c%zz"));
    assert_eq!(url.to_string(), "x://host/db");
}

#[test]
fn at_after_slash_follows_the_rule() {
    let parse = |rule| StoreUrl::parse_with("x://a:1/b@c", rule);
    assert_eq!(parse(AtAfterSlash::Refuse).unwrap_err(), UrlError::AtInPath);
    assert_eq!(password(&parse(AtAfterSlash::EndsLogin).unwrap()), Some("1/b"));
    assert_eq!(parse(AtAfterSlash::InPath).unwrap().path(), "/b@c");
    assert_eq!(StoreUrl::parse("unix:///run/a@1/s").unwrap().path(), "/run/a@1/s");
}

#[test]
fn at_is_accepted_in_logins_and_paths_given_as_options() {
    let mut url = StoreUrl::parse("x://h:1/db?user=me@corp&password=a@b&ca=/a@b").unwrap();
    assert_eq!(url.options().take("user").as_deref(), Some("me@corp"));
    assert_eq!(url.to_string(), "x://h:1/db");
}

#[test]
fn malformed_addresses_name_their_cause() {
    for (text, cause) in [
        ("host:1", UrlError::Scheme),
        ("x://a,,b", UrlError::Host),
        ("x://h;user=sa", UrlError::Host),
        ("x://h:65536", UrlError::Port),
        ("x://u:1?a=b@h", UrlError::AtInOptions),
        ("x://h/db;Password=a", UrlError::SecretInPath),
        ("x://h/%ff", UrlError::Encoding),
    ] {
        assert_eq!(StoreUrl::parse(text).unwrap_err(), cause, "{text}");
    }
}

#[test]
fn unknown_options_are_named_and_refused_if_they_matter() {
    let rest = |query: &str| StoreUrl::parse(&format!("x://h?{query}")).unwrap().options().clone();
    for name in ["ssl", "ssl_cert_reqs", "TLS", "ca", "db", "keyPrefix", "rejectUnauthorized"] {
        let error = rest(&format!("{name}=1")).ignore_rest("queue").unwrap_err().to_string();
        assert!(error.contains(&format!("`{name}`")) && error.contains("queue"), "{error}");
    }
    let harmless = rest("socket_timeout=5");
    assert!(harmless.ignore_rest("queue").unwrap()[0].text.contains("`socket_timeout`"));
    assert!(harmless.refuse_rest("queue").unwrap_err().to_string().contains("`socket_timeout`"));
}

/// Tries every password with three unescaped separators between four copies of a marker. No output
/// may contain the marker.
#[test]
fn no_part_of_a_password_is_shown() {
    const SEPARATORS: [&str; 12] = ["", "@", ":", "/", "?", "#", "%", "&", "=", ",", "]", " "];
    let triples = SEPARATORS
        .iter()
        .flat_map(|a| SEPARATORS.iter().flat_map(move |b| SEPARATORS.map(|c| (*a, *b, c))));
    for (a, b, c) in triples {
        for part in ["777", "qqq"] {
            let text = format!("x://u:{part}{a}{part}{b}{part}{c}{part}@host:1/db?ssl=1");
            let mut shown = StoreUrl::redact(&text);
            for rule in RULES {
                shown += &match StoreUrl::parse_with(&text, rule) {
                    Ok(mut url) => {
                        format!("{:?}", url.options().refuse_rest("")) + &format!("{url} {url:?}")
                    }
                    Err(error) => error.for_store("X", "x://host").to_string(),
                };
            }
            assert!(!shown.contains(part), "{text}: {shown}");
        }
    }
}

#[test]
fn tls_files_are_refused_without_tls_and_never_show_a_pasted_key() {
    let mut url = StoreUrl::parse("x://h?cert=/none/c.pem&key=MIIEvQ&ca=MIIEvQ").unwrap();
    let files = TlsFiles::take(url.options(), ["ca", "cert", "key"]);
    assert!(files.refuse_without_tls("use xs://").unwrap_err().to_string().contains("`ca`"));
    assert!(files.identity().unwrap_err().to_string().contains("/none/c.pem"));
    let shown = format!("{} {files:?}", files.ca().unwrap_err());
    assert!(shown.contains("`ca`") && !shown.contains("MIIEvQ"), "{shown}");
}

#[test]
fn refusal_is_not_reported_as_unreachable() {
    let text = |error| ConnectError::Unreachable(error).to_string();
    assert_eq!(
        text(StoreError::refused("bad password")),
        "the store refused the request: bad password"
    );
    assert_eq!(text(StoreError::not_sent("no route")), "cannot reach the store: no route");
}
