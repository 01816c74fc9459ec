//! The command on MariaDB and MySQL.

use tenure_servers::mariadb;

use crate::checks::{Fence, is_prepared, serves};

#[test]
fn a_mariadb() {
    let server = mariadb::start(&[]).unwrap();
    let place = format!("root@127.0.0.1:{}/mysql", server.port());
    is_prepared(&format!("mysql://{place}"));
    serves(&format!("mysql://{place}"), Fence::Its);
    serves(&format!("mysql+getlock://{place}"), Fence::Its);
}
