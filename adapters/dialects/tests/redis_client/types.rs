//! Tests the types of the name and the login, and that the compiler can infer them.

use tenure_core::{LeaseConfig, Wait};
use tenure_dialects::redis::client::{Action, Connection, Lock, Options};

use super::{ms, server::take_command};

/// Returns the first command that `lock` sends.
fn first_command(mut lock: Lock<impl AsRef<[u8]>, impl AsRef<[u8]>>) -> String {
    lock.acquire(ms(0), [1; 16], Wait::Once).unwrap();
    let Action::Connect { connection, .. } = lock.poll(ms(0)) else { panic!("no connect") };
    lock.connected(ms(0), connection);
    let Action::Send(bytes) = lock.poll(ms(0)) else { panic!("nothing to send") };
    take_command(&mut bytes.to_vec()).unwrap()
}

#[test]
fn a_borrowed_name_works_with_an_owned_login() {
    let options = Options::new().login("app".to_owned(), "old".to_owned());
    let mut lock: Lock<&str, String> = Lock::new("job", LeaseConfig::builder(), options).unwrap();
    lock.set_password("new".to_owned());
    assert_eq!(first_command(lock), "AUTH app new");
}

#[test]
fn owned_names_work_with_copies_of_a_borrowed_login() {
    let options = Options::new().login("app", "secret").database(2).prefix("shop:").unwrap();
    for number in 0..2 {
        let lock = Lock::new(format!("job:{number}"), LeaseConfig::builder(), options).unwrap();
        assert_eq!(first_command(lock), "AUTH app secret");
    }
}

#[test]
fn no_type_has_to_be_named_without_a_login_or_a_prefix() {
    let lock = Lock::new("job", LeaseConfig::builder(), Options::new()).unwrap();
    assert_eq!(first_command(lock), "SELECT 0");
    assert!(!Connection::new(Options::new().login("app", "secret")).is_busy());
}
