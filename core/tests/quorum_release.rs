//! Releasing a quorum's lease while a node is down.
//!
//! A majority confirms the release (L5). The `Closed` event, after which the machine can acquire
//! again, must not wait long for the remaining node (L18).

use tenure_core::{DenyReason, Event, Failure, NodeReply, NodeRequest, QuorumInput, Wait};

use crate::common::{TTL, ms, quorum::*};

const CONFIRMED: Event = Event::Released { confirmed: true };
const ACQUIRE: QuorumInput = QuorumInput::Acquire { entropy: [2; 16], wait: Wait::Once };

/// Releases the lease at 100 ms, and acknowledges that on nodes 0 and 1. Returns the machine, and
/// the unanswered request to node 2.
fn released_on_a_majority() -> (Machine<3>, Request) {
    let mut machine = Machine::new();
    machine.hold(0);
    let releases = machine.at(100, QuorumInput::Release).requests;
    machine.reply(110, releases[0].op, NodeReply::Released).assert_empty();
    assert_eq!(machine.reply(110, releases[1].op, NodeReply::Released).events, [CONFIRMED]);
    (machine, releases[2])
}

#[test]
fn a_failed_release_is_retried_for_a_ttl_after_closed() {
    let (mut machine, release) = released_on_a_majority();
    assert_eq!(machine.fail(110, release.op, Failure::NotSent).events, [Event::Closed]);

    // Every retry fails too. They stop one TTL after the release began.
    let mut retries = 0;
    while let Some(timer) = machine.drain().wait {
        let now = timer.as_micros().div_ceil(1_000);
        for retry in machine.at(now, QuorumInput::Tick).requests {
            assert_eq!((retry.node, retry.kind), (2, release.kind));
            machine.fail(now, retry.op, Failure::NotSent).assert_empty();
            retries += 1;
        }
    }
    assert_eq!(machine.last, ms(100 + TTL));
    assert!(retries > 10, "{retries}");
}

#[test]
fn a_silent_node_delays_only_the_first_closed_but_is_sent_every_release() {
    let (mut machine, _) = released_on_a_majority();
    let (now, outputs) = machine.run();
    // The first `Closed` waits for node 2's request to time out, which takes 2,000 ms.
    assert_eq!((now, outputs.events), (2_100, vec![Event::Closed]));

    // In later acquires, node 2 still gets a release, but `Closed` does not wait for it.
    for entropy in 2..9 {
        let acquire = QuorumInput::Acquire { entropy: [entropy; 16], wait: Wait::Once };
        let locks = machine.at(now, acquire).requests;
        for lock in &locks[..2] {
            machine.reply(now, lock.op, accepted(lock));
        }
        let releases = machine.at(now, QuorumInput::Release).requests;
        assert_eq!(releases[2].kind, NodeRequest::Release { nonce: nonce_of(&locks[2]) });
        machine.reply(now, releases[0].op, NodeReply::Released);
        let outputs = machine.reply(now, releases[1].op, NodeReply::Released);
        assert_eq!(outputs.events, [CONFIRMED, Event::Closed]);
    }
}

#[test]
fn in_use_comes_before_closed() {
    // The last node replies, but a new acquire arrives before `Closed` has been polled.
    let (mut machine, release) = released_on_a_majority();
    let reply = QuorumInput::Reply { op: release.op, reply: NodeReply::Released };
    machine.quorum.handle(ms(120), reply);
    let in_use = Event::Denied { reason: DenyReason::InUse };
    assert_eq!(machine.at(120, ACQUIRE).events, [in_use, Event::Closed]);
}

#[test]
fn acknowledgements_add_up_over_retries() {
    let mut machine = Machine::<3>::new();
    machine.hold(0);
    let releases = machine.at(100, QuorumInput::Release).requests;
    machine.reply(110, releases[0].op, NodeReply::Released);
    let (now, retries) = machine.run();
    assert_eq!(retries.nodes(), [1, 2]);
    let outputs = machine.reply(now, retries.requests[0].op, NodeReply::Released);
    assert_eq!(outputs.events, [CONFIRMED, Event::Closed]);
}

#[test]
fn the_applications_release_does_not_wait_for_an_older_cleanup() {
    let mut machine = Machine::<3>::new();
    let locks = machine.acquire(0, Wait::Forever);
    for lock in &locks[..2] {
        machine.reply(0, lock.op, accepted(lock));
    }

    // Node 0 reports a grant for another nonce, which starts a cleanup release on that node.
    let old_lock = Machine::<3>::new().at(0, ACQUIRE).requests[0];
    assert_eq!(machine.reply(10, locks[0].op, accepted(&old_lock)).nodes(), [0]);

    // The application's release goes to every node at once, and the cleanup resumes after it.
    let releases = machine.at(20, QuorumInput::Release);
    assert_eq!(releases.nodes(), [0, 1, 2]);
    let resumed = machine.reply(30, releases.requests[0].op, NodeReply::Released);
    assert_eq!(resumed.requests[0].kind, NodeRequest::Release { nonce: nonce_of(&old_lock) });
}

#[test]
fn closed_waits_until_a_majority_is_clean() {
    let mut machine = Machine::<3>::new();
    let locks = machine.acquire(0, Wait::Once);

    // Node 0 is taken. Nodes 1 and 2 may have granted the lock, so they need releases.
    machine.reply(10, locks[0].op, busy(1));
    machine.fail(10, locks[1].op, Failure::Unknown);
    let releases = machine.fail(10, locks[2].op, Failure::Unknown);
    assert_eq!(releases.nodes(), [1, 2]);
    for release in releases.requests {
        machine.fail(20, release.op, Failure::NotSent).assert_empty();
    }

    // Once node 1 confirms, it and node 0 are a majority that has no grant of this attempt.
    let (now, retries) = machine.run();
    let outputs = machine.reply(now, retries.requests[0].op, NodeReply::Released);
    assert_eq!(outputs.events, [Event::Closed]);
}
