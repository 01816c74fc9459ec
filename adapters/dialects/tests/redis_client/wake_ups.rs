//! Tests the subscription to releases. Its messages are RESP3 *pushes*, which arrive on the same
//! socket as the replies to requests.

use tenure_core::Wait;
use tenure_dialects::redis::{Namespace, client::UsageError};

use super::{
    CHANNEL, Host, bulk, ms,
    server::{Server, push},
};

/// The reply to an acquire: the lock is held for another 9,000 ms, with the token 1.
const BUSY: &str = "+busy 9000 1\r\n";

/// Returns a host that has found the lock busy, and has sent `SUBSCRIBE`.
fn subscribing() -> Host<'static> {
    let mut host = Host::with_wake_ups("job", "");
    host.handshake(Server::SAFE);
    host.answer("EVALSHA", BUSY);
    host
}

/// Returns a host that is subscribed, and has sent its second acquire.
fn subscribed() -> Host<'static> {
    let mut host = subscribing();
    confirm(&mut host, "SUBSCRIBE", CHANNEL);
    host
}

/// Checks that the host has sent `verb` for exactly `channel`, and confirms that.
#[track_caller]
fn confirm(host: &mut Host<'_>, verb: &str, channel: &str) {
    let command = host.answer(verb, &push(&verb.to_lowercase(), channel, ":1\r\n"));
    assert_eq!(command, format!("{verb} {channel}"));
}

/// Returns the push that announces the release of `key`.
fn released(key: &str) -> String {
    push("message", CHANNEL, &bulk(key))
}

#[test]
fn only_the_release_of_its_own_lock_wakes_a_waiter() {
    for length in [0, 1, 191] {
        // The prefix and the name together have the maximum length, 192 bytes.
        let prefix = "p".repeat(length);
        let name = "n".repeat(192 - length);
        let parts = Namespace::new(prefix.as_bytes()).unwrap().key_of(name.as_bytes());
        let key = String::from_utf8(parts.each_ref().map(|it| it.as_bytes()).concat()).unwrap();
        let channel = format!("{prefix}__tenure:1:free:{name}");
        let mut host = Host::with_wake_ups(&name, &prefix);
        host.handshake(Server::SAFE);
        host.answer("EVALSHA", BUSY);
        confirm(&mut host, "SUBSCRIBE", &channel);
        host.answer("EVALSHA", BUSY);

        // Another key, another channel and another kind of push cause no attempt.
        host.receive(&push("message", &channel, &bulk(&format!("{key}x"))));
        host.receive(&push("message", &format!("other:{channel}"), &bulk(&key)));
        host.receive(&push("message", &format!("{channel}x"), &bulk(&key)));
        host.receive(&push("message", &channel[..channel.len() - 1], &bulk(&key)));
        host.receive(&push("unsubscribe", &channel, &bulk(&key)));
        assert!(host.sent.is_empty());

        // The lock's own release does.
        host.receive(&push("message", &channel, &bulk(&key)));
        host.answer("EVALSHA", &bulk("granted 7"));
        confirm(&mut host, "UNSUBSCRIBE", &channel);
        host.expect(&["Acquired"]);
    }
}

#[test]
fn no_push_is_taken_for_a_reply_wherever_it_is_split() {
    // These pushes contain text that looks like a grant or an error.
    let before = [&released("\r\n+granted 9\r\n"), ">1\r\n+granted 9\r\n>1\r\n-OOM\r\n>0\r\n"];
    let bytes = [&before.concat(), BUSY, &released("job")].concat();
    for split in 0..bytes.len() {
        let mut host = subscribed();
        host.answer("EVALSHA", "");
        host.receive(&bytes[..split]);
        host.receive(&bytes[split..]);
        host.expect(&[]);
        host.answer("EVALSHA", BUSY);
    }
}

#[test]
fn a_request_may_be_sent_in_the_middle_of_a_push() {
    let message = released("job");
    for split in 0..message.len() {
        let mut host = subscribed();
        host.answer("EVALSHA", &[BUSY, &message[..split]].concat());
        host.wake();
        host.answer("EVALSHA", &[&message[split..], BUSY].concat());
        host.answer("EVALSHA", &bulk("granted 7"));
        host.expect(&["Acquired"]);
    }
}

#[test]
fn a_waiter_polls_by_default_and_without_resp3_or_the_permission() {
    let mut old = Host::with_wake_ups("job", "");
    let mut refused = subscribing();
    old.handshake(Server { hidden: &["HELLO"], refusal: "-NOPROTO no\r\n", ..Server::SAFE });
    refused.answer("SUBSCRIBE", "-NOPERM no\r\n");
    refused.wake();
    for mut host in [Host::ready(), old, refused] {
        host.answer("EVALSHA", BUSY);
        host.wake();
        host.answer("EVALSHA", &bulk("granted 7"));
        host.expect(&["Acquired"]);
        assert!(host.sent.is_empty());
    }
}

#[test]
fn a_temporary_refusal_is_retried_after_the_next_poll() {
    let mut host = subscribing();
    host.answer("SUBSCRIBE", "-BUSY no\r\n");
    host.wake();
    host.answer("EVALSHA", BUSY);
    host.answer("SUBSCRIBE", "");
}

#[test]
fn messages_are_ignored_after_a_refused_unsubscribe() {
    let mut host = subscribed();
    host.answer("EVALSHA", &bulk("granted 7"));
    host.answer("UNSUBSCRIBE", &["-NOPERM no\r\n", &released("job")].concat());
    host.lock.release(host.now);
    host.drain();
    host.answer("EVALSHA", &[released("job"), bulk("released")].concat());
    host.expect(&["Acquired", "confirmed: true", "Closed"]);
    assert!(host.sent.is_empty());
}

#[test]
fn a_cancelled_wait_closes_once_it_is_unsubscribed_and_a_single_try_never_subscribes() {
    let mut host = subscribing();
    host.lock.release(host.now);
    host.answer("SUBSCRIBE", &push("subscribe", CHANNEL, ":1\r\n"));
    host.answer("UNSUBSCRIBE", &released("job"));
    host.expect(&["Cancelled"]);
    host.receive(&push("unsubscribe", CHANNEL, ":0\r\n"));
    host.lock.acquire(host.now, [3; 16], Wait::Once).unwrap();
    host.drain();
    host.answer("EVALSHA", BUSY);
    host.expect(&["Closed", "Busy", "Closed"]);
    assert!(host.sent.is_empty());
}

#[test]
fn an_unconfirmed_subscription_holds_back_requests_until_it_times_out() {
    let mut host = subscribing();
    host.answer("SUBSCRIBE", &released("job"));
    while host.log.is_empty() {
        assert!(host.sent.is_empty());
        host.wake();
    }
    assert_eq!(host.now, ms(2_000));
    host.expect(&["in time", "close"]);
    host.handshake(Server::SAFE);
    host.answer("EVALSHA", BUSY);
    host.answer("SUBSCRIBE", "");
}

#[test]
fn a_slot_uses_the_channel_of_its_semaphore_and_is_woken_only_by_its_own_key() {
    let mut host = Host::with_wake_ups("job~slot~1", "");
    host.handshake(Server::SAFE);
    host.answer("EVALSHA", BUSY);
    confirm(&mut host, "SUBSCRIBE", CHANNEL);
    host.answer("EVALSHA", &[BUSY, &released("job~slot~2")].concat());
    assert!(host.sent.is_empty());

    host.receive(&released("job~slot~1"));
    host.answer("EVALSHA", BUSY);
}

/// Returns a host that has given up its wait, and has sent `UNSUBSCRIBE`.
fn unsubscribing() -> Host<'static> {
    let mut host = subscribed();
    host.answer("EVALSHA", BUSY);
    host.lock.release(host.now);
    host.drain();
    host.expect(&["Cancelled"]);
    host
}

fn acquire_other(host: &mut Host<'_>) -> Result<(), UsageError> {
    host.lock.acquire_named(host.now, "other", [3; 16], Wait::Forever)?;
    host.drain();
    Ok(())
}

/// Checks that a host which has sent its first acquire of `other` subscribes, and is woken.
#[track_caller]
fn assert_other_is_woken(host: &mut Host<'_>) {
    let channel = "__tenure:1:free:other";
    host.answer("EVALSHA", BUSY);
    confirm(host, "SUBSCRIBE", channel);
    host.answer("EVALSHA", BUSY);
    host.receive(&push("message", channel, &bulk("other")));
    host.answer("EVALSHA", &bulk("granted 7"));
    confirm(host, "UNSUBSCRIBE", channel);
    host.expect(&["Acquired"]);
}

#[test]
fn another_name_waits_for_the_end_of_the_subscription_and_keeps_the_socket() {
    let mut host = unsubscribing();
    assert_eq!(acquire_other(&mut host), Err(UsageError::Busy));
    confirm(&mut host, "UNSUBSCRIBE", CHANNEL);
    host.expect(&["Closed"]);

    acquire_other(&mut host).unwrap();
    assert_other_is_woken(&mut host);
}

#[test]
fn another_name_replaces_a_socket_that_could_not_unsubscribe() {
    for refusal in ["-NOPERM no\r\n", "-BUSY no\r\n"] {
        let mut host = unsubscribing();
        host.answer("UNSUBSCRIBE", refusal);
        acquire_other(&mut host).unwrap();
        host.expect(&["Closed", "close"]);

        host.handshake(Server::SAFE);
        assert_other_is_woken(&mut host);
    }
}

#[test]
fn the_same_name_keeps_a_socket_that_could_not_unsubscribe() {
    let mut host = unsubscribing();
    host.answer("UNSUBSCRIBE", "-NOPERM no\r\n");
    host.lock.acquire(host.now, [3; 16], Wait::Forever).unwrap();
    host.drain();
    host.answer("EVALSHA", &[BUSY, &released("job")].concat());
    host.answer("EVALSHA", &bulk("granted 7"));
    host.expect(&["Closed", "Acquired"]);
}

#[test]
fn a_refused_channel_does_not_keep_another_name_from_subscribing() {
    let mut host = subscribing();
    host.answer("SUBSCRIBE", "-NOPERM no\r\n");
    host.lock.release(host.now);
    host.drain();
    host.expect(&["Cancelled", "Closed"]);

    acquire_other(&mut host).unwrap();
    assert_other_is_woken(&mut host);
}

/// Returns a host that has been refused after a wait of 500 ms, and its waiter's ID.
fn reserving() -> (Host<'static>, String) {
    let mut host = subscribed();
    assert!(host.answer("EVALSHA", BUSY).ends_with(" 0 0"));

    host.now = ms(500);
    host.drain();
    let command = host.answer("EVALSHA", BUSY);
    let id = command.strip_suffix(" 500 2000").unwrap().rsplit(' ').next().unwrap();
    (host, id.to_owned())
}

#[test]
fn a_long_waiter_that_gives_up_cancels_its_reservation_before_it_closes() {
    let (mut host, id) = reserving();
    host.lock.release(host.now);
    host.drain();
    assert!(host.answer("EVALSHA", "").ends_with(&format!("job __tenure:1:token {id}")));
    host.expect(&["Cancelled"]);

    host.receive(&bulk("released"));
    host.answer("UNSUBSCRIBE", &push("unsubscribe", CHANNEL, ":0\r\n"));
    host.expect(&["Closed"]);
}

#[test]
fn a_reservation_is_not_cancelled_after_its_grant_or_on_a_new_socket() {
    let (mut granted, _) = reserving();
    granted.wake();
    granted.answer("EVALSHA", &bulk("granted 7"));
    granted.answer("UNSUBSCRIBE", &push("unsubscribe", CHANNEL, ":0\r\n"));
    granted.lock.release(granted.now);
    granted.drain();
    granted.answer("EVALSHA", &bulk("released"));
    granted.expect(&["Acquired", "Released", "Closed"]);

    let (mut cut, _) = reserving();
    cut.lock.closed(cut.now, cut.socket);
    cut.lock.release(cut.now);
    cut.drain();
    cut.expect(&["close", "Cancelled", "Closed"]);
}

#[test]
fn a_long_waiter_without_a_subscription_reserves_nothing() {
    let mut host = subscribing();
    host.answer("SUBSCRIBE", "-NOPERM no\r\n");
    host.now = ms(500);
    host.drain();
    assert!(host.answer("EVALSHA", BUSY).ends_with(" 500 0"));
}
