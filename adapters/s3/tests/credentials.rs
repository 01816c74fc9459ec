//! The credential chain. It reads the environment, so this program has only one test.

use std::{env, ffi::OsStr, fs};

use tenure_asking::*;
use tenure_core::{Failure, Reply};
use tenure_s3::{S3Store, init};
use tenure_servers::{
    Proxy,
    s3::{self, KEY_ID, SECRET},
};
use tenure_store::ErrorKind;

#[test]
fn credentials_come_from_the_chain_and_are_loaded_again_when_they_expire() {
    let (home, minio) = (tempfile::tempdir().unwrap(), s3::start_minio().unwrap());
    let set = |name: &str, value: &dyn AsRef<OsStr>| {
        // SAFETY: no other thread of this program uses the environment.
        unsafe { env::set_var(name, value) }
    };
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("AWS_")) {
        // SAFETY: as above.
        unsafe { env::remove_var(name) }
    }
    let (config, key) = (home.path().join("config"), home.path().join("key.json"));
    set("HOME", &home.path());
    set("AWS_CONFIG_FILE", &config);
    set("AWS_EC2_METADATA_DISABLED", &"true");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let proxy = runtime.block_on(Proxy::before(minio.port())).unwrap();
    let endpoint = format!("http://127.0.0.1:{}", proxy.port());
    set("AWS_ENDPOINT_URL", &endpoint);

    let error = runtime.block_on(S3Store::connect("s3://test")).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Authentication);
    assert!(error.to_string().contains("AWS_ACCESS_KEY_ID"), "{error}");

    // A profile that runs a program, whose key has expired and is then replaced.
    let write_key = |secret: &str| {
        let json =
            format!(r#"{{"Version":1,"AccessKeyId":"{KEY_ID}","SecretAccessKey":"{secret}"}}"#);
        fs::write(&key, json).unwrap();
    };
    fs::write(&config, format!("[profile app]\ncredential_process = cat {}\n", key.display()))
        .unwrap();
    write_key(SECRET);
    runtime.block_on(async {
        init("s3://test?profile=app").await.unwrap();
        let (store, lock) = (S3Store::connect("s3://test?profile=app").await.unwrap(), name("n"));
        ask(&store, &lock, acquire(1)).await.unwrap();
        write_key("not-valid-yet");
        proxy.respond("PUT", 1, "400 Bad Request", "<Error><Code>ExpiredToken</Code></Error>");
        for code in ["ExpiredToken", "SignatureDoesNotMatch"] {
            let error = ask(&store, &lock, renew(1)).await.unwrap_err();
            assert_eq!((error.kind(), error.code()), (ErrorKind::Authentication, Some(code)));
            assert_eq!(error.failure(), Failure::Refused { permanent: false, retry_after: None });
        }
        write_key(SECRET);
        assert_eq!(ask(&store, &lock, renew(1)).await.unwrap(), Reply::Renewed { term: TERM });
    });

    // A container's credential endpoint, played by the proxy.
    let json = format!(
        r#"{{"AccessKeyId":"{KEY_ID}","SecretAccessKey":"{SECRET}","Token":"","Expiration":"2999-01-01T00:00:00Z"}}"#
    );
    proxy.respond("GET /role ", 1, "200 OK", &json);
    set("AWS_CONTAINER_CREDENTIALS_FULL_URI", &format!("{endpoint}/role"));
    runtime.block_on(S3Store::connect("s3://test")).unwrap();

    set("AWS_ACCESS_KEY_ID", &KEY_ID);
    set("AWS_SECRET_ACCESS_KEY", &SECRET);
    runtime.block_on(S3Store::connect("s3://test")).unwrap();
}
