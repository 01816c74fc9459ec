//! Fuzzes the sans-IO Redis `Connection` and `Lock` over a faulty network.

mod network;

use tenure_core::{
    Event, Failure, Input, Instant, LeaseConfig, Nonce, OpId, Reply, RequestKind, Token, Wait,
};
use tenure_dialects::redis::client::{Action, Connection, Lock, Options};

use self::network::{Delivery, Network, PASSWORD, TTL};
use crate::source::Source;

/// The most actions between two waits. More indicate an endless loop.
const MAX_ACTIONS: usize = 200;

/// Fuzzes either a `Connection` or a `Lock`, as the input chooses.
pub(crate) fn target(bytes: &[u8]) {
    let mut source = Source::new(bytes);
    let prefix = "p".repeat(source.below(96).into());
    let name = "n".repeat(usize::from(source.below(97)) + 1);
    let options = Options::new().login("", PASSWORD).database(1).prefix(&prefix).expect("a prefix");

    let flags = source.any::<u8>();
    let tests_connection = flags & 1 != 0;
    let has_wake_ups = flags & 2 != 0;
    if tests_connection {
        connection(Connection::new(options), &name, source);
    } else {
        let mut new = Lock::new(&*name, LeaseConfig::builder().ttl(TTL), options).expect("a lock");
        new.set_wake_ups(has_wake_ups).expect("an idle lock");
        lock(new, source);
    }
}

/// Checks that each request has one outcome and a timer for its timeout, that a grant belongs to
/// its request, and that a request reported as `NotSent` never reaches the server.
fn connection(mut connection: Connection<&str>, name: &str, mut source: Source<'_>) {
    let mut network = Network::default();
    let mut now = Instant::ZERO;
    let mut timer = None;
    // The last request's number, the request in flight, and the nonces reported as `NotSent`.
    let mut sequence = 0;
    let mut pending = None;
    let mut not_sent = Vec::new();
    while !source.is_empty() {
        now = advance(now, timer, &mut source);

        // Sometimes start a request, with a timeout of up to about 5 s.
        if pending.is_none() && source.any() {
            sequence += 1;
            let op = OpId { instance: source.below(3).into(), generation: 1, sequence };
            let nonce = Nonce::from_bytes(u128::from(sequence).to_be_bytes());
            let kind = RequestKind::Acquire { nonce, term: TTL, block: false };
            let by = Instant::from_micros(now.as_micros() + 20_000 * u64::from(source.any::<u8>()));
            connection.request(now, name.as_bytes(), op, kind, by).expect("an idle connection");
            pending = Some((op, nonce, by));
        }

        match network.deliver(&mut source) {
            Some((socket, Delivery::Connected)) => connection.connected(now, socket),
            Some((socket, Delivery::Bytes(bytes))) => connection.received(now, socket, &bytes),
            Some((socket, Delivery::Closed)) => connection.closed(now, socket),
            None => {}
        }

        // Perform the connection's actions, and check each outcome that it reports.
        for count in 0..polls(&mut source) {
            assert!(count < MAX_ACTIONS);
            let action = connection.poll(now);
            network.perform(&action, now, &mut source);
            if let Action::Wait(until) = action {
                assert!(pending.is_none_or(|(.., by)| until.is_some_and(|until| until <= by)));
                timer = until;
                break;
            }
            let Action::Event(outcome) = action else { continue };
            let (op, nonce, _) = pending.take().expect("one outcome for each request");
            assert_eq!(outcome.op, op);
            match outcome.input {
                Input::Reply { reply: Reply::Granted { token, .. }, .. } if !network.is_garbled => {
                    assert_eq!(grant(&network, token).0, nonce, "the grant of another request");
                }
                Input::Failed { failure: Failure::NotSent, .. } => not_sent.push(nonce),
                _ => {}
            }
        }
    }
    assert!(
        !not_sent.iter().any(|nonce| network.seen.contains(nonce)),
        "a `NotSent` request was sent"
    );
}

/// Checks that the lock is held only while its grant is valid on the server, and that it is
/// acquired once the faults stop.
fn lock(mut lock: Lock<&str>, mut source: Source<'_>) {
    let mut network = Network::default();
    let mut now = Instant::ZERO;
    let mut timer = None;
    let mut is_closed = true;
    let mut fault_free_passes = 0;
    for pass in 1.. {
        now = advance(now, timer, &mut source);
        if is_closed {
            is_closed = false;
            let wait = source.pick(&[Wait::Forever, Wait::Once]);
            let entropy = source.fresh_entropy(pass);
            // The pass chooses the name, so that saved inputs keep their meaning.
            if pass % 3 == 0 {
                lock.acquire_named(now, "other", entropy, wait).expect("entropy");
            } else {
                lock.acquire(now, entropy, wait).expect("entropy");
            }
        } else if source.one_in(16) {
            lock.release(now);
        }

        match network.deliver(&mut source) {
            Some((socket, Delivery::Connected)) => lock.connected(now, socket),
            Some((socket, Delivery::Bytes(bytes))) => lock.received(now, socket, &bytes),
            Some((socket, Delivery::Closed)) => lock.closed(now, socket),
            None => now = now.max(timer.unwrap_or(now)),
        }

        for count in 0..polls(&mut source) {
            assert!(count < MAX_ACTIONS);
            let action = lock.poll(now);
            network.perform(&action, now, &mut source);
            match action {
                Action::Event(Event::Closed) => {
                    assert!(
                        network.is_garbled || !network.awaits_unsubscribe(),
                        "still subscribed"
                    );
                    is_closed = true;
                }
                Action::Event(Event::Stopping { .. } | Event::Lost { .. }) => {
                    assert!(lock.should_stop(now));
                }
                Action::Wait(until) => {
                    timer = until;
                    break;
                }
                _ => {}
            }
        }

        // A held lock must be unexpired on the server. After the input, there are no more faults.
        if let Some(held) = lock.held(now) {
            assert!(network.is_garbled || grant(&network, held.token).1 > now, "held after expiry");
            if source.is_empty() {
                return;
            }
        }
        if source.is_empty() {
            fault_free_passes += 1;
        }
        assert!(fault_free_passes < 200, "the lock is not acquired after the faults stop");
    }
}

/// Returns the time of the next step, which is usually unchanged and never earlier.
fn advance(now: Instant, timer: Option<Instant>, source: &mut Source<'_>) -> Instant {
    if source.one_in(4) { now.max(source.instant(now, timer)) } else { now }
}

/// Returns how often to poll at most. A host may receive something before it has reached a wait.
fn polls(source: &mut Source<'_>) -> usize {
    if source.one_in(8) { source.below(3).into() } else { usize::MAX }
}

/// Returns the nonce and the expiry of the server's grant with this token.
fn grant(network: &Network, token: Token) -> (Nonce, Instant) {
    network.grants[usize::try_from(token.get() - 1).expect("a token of the server")]
}
