//! Every store refuses a malformed `connect_timeout` as a usage error, before it connects.

#![expect(clippy::unwrap_used, reason = "these are tests")]

use std::{io::ErrorKind, net::TcpListener};

use crate::support::{Home, exit, stderr};

/// Addresses in every form that takes the option. `OPTION` and `PORT` are filled in.
const WITH_OPTION: &[&str] = &[
    "redis://:p@127.0.0.1:PORT?OPTION",
    "rediss://:p@127.0.0.1:PORT?OPTION",
    "redis+sentinel://:p@127.0.0.1:PORT/main?OPTION",
    "redlock://:p@127.0.0.1:PORT,127.0.0.1:PORT,127.0.0.1:PORT?OPTION",
    "unix://:p@/dev/null/redis.sock?OPTION",
    "127.0.0.1:PORT,password=p,OPTION",
    "postgres://u:p@127.0.0.1:PORT/app?OPTION",
    "postgres+advisory://u:p@127.0.0.1:PORT/app?OPTION",
    "jdbc:postgresql://127.0.0.1:PORT/app?user=u&password=p&OPTION",
    "host=127.0.0.1 port=PORT user=u password=p dbname=app OPTION",
    "postgres:Host=127.0.0.1;Port=PORT;Username=u;Password=p;Database=app;OPTION",
    "mysql://u:p@127.0.0.1:PORT/app?OPTION",
    "mysql+getlock://u:p@127.0.0.1:PORT/app?OPTION",
    "u:p@tcp(127.0.0.1:PORT)/app?OPTION",
    "mysql:Server=127.0.0.1;Port=PORT;Uid=u;Pwd=p;Database=app;OPTION",
    #[cfg(feature = "sqlserver")]
    "sqlserver://u:p@127.0.0.1:PORT/app?OPTION",
    #[cfg(feature = "sqlserver")]
    "sqlserver+applock://u:p@127.0.0.1:PORT/app?OPTION",
    #[cfg(feature = "sqlserver")]
    "jdbc:sqlserver://127.0.0.1:PORT;user=u;password=p;database=app;OPTION",
    #[cfg(feature = "sqlserver")]
    "Server=127.0.0.1,PORT;User Id=sa;Password=p;Database=app;OPTION",
    "etcd://u:p@127.0.0.1:PORT?OPTION",
    "zookeeper://127.0.0.1:PORT/locks?OPTION",
    "kubernetes://locks?kubeconfig=/dev/null&OPTION",
    "s3://u:p@locks?endpoint=http://127.0.0.1:PORT&region=r&OPTION",
    "azure-blob+http://me:a2V5@127.0.0.1:PORT/me/locks?OPTION",
    "azure-blob+http://127.0.0.1:PORT/me/locks?sv=1&OPTION&sig=s",
    "azure-table+http://me:a2V5@127.0.0.1:PORT/me/locks?OPTION",
    "cosmos+http://:a2V5@127.0.0.1:PORT/app/locks?OPTION",
];

/// Addresses that refuse the option whatever its value is.
const WITHOUT_OPTION: &[&str] = &[
    "file:///dev/null/locks?OPTION",
    "sqlite:///dev/null/locks.db?OPTION",
    "BlobEndpoint=http://127.0.0.1:PORT/me;AccountName=me;AccountKey=a2V5;Container=locks;OPTION",
    "AccountEndpoint=http://127.0.0.1:PORT;AccountKey=a2V5;Database=app;Container=locks;OPTION",
];

#[test]
fn a_malformed_value_is_refused_with_what_is_accepted() {
    let cause = "the option `connect_timeout` is malformed: write a number of seconds";
    assert_refused(WITH_OPTION, "connect_timeout=5S3CRET", cause);
}

#[test]
fn an_address_without_the_option_refuses_it_by_name() {
    assert_refused(WITHOUT_OPTION, "connect_timeout=5", "`connect_timeout`");
}

/// Asserts that each of the `addresses` with `option` is refused for `cause`, without connecting.
fn assert_refused(addresses: &[&str], option: &str, cause: &str) {
    let home = Home::new();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port().to_string();

    for address in addresses {
        let address = address.replace("OPTION", option).replace("PORT", &port);
        let output = home.output(["status", "--store", &address, "job"]);
        let error = stderr(&output);
        assert_eq!(output.status.code(), Some(exit::USAGE), "{address}: {error}");
        assert!(error.contains(cause) && !error.contains("S3CRET"), "{address}: {error}");
    }

    server.set_nonblocking(true).unwrap();
    assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}
