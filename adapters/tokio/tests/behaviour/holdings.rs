//! What the guard of a reader, a permit or a multi-lock reports about its members, and how it
//! installs and checks their fences. A `Holding` describes one member's grant.

use tenure::{
    ErrorKind, FenceError, Holding, LossReason, Member, MultiGuard, MultiLock, RwLock, Semaphore,
    Token, WithError,
};
use tenure_core::Waiting;
use tenure_memory::{Fault, Kind};

use crate::{
    time::VirtualClock,
    world::{TTL, World, name},
    wrapped::Wrapped,
};

/// Returns the kinds of error with which `guard` fails to install and to check its fences.
async fn fence_errors(guard: &MultiGuard) -> [Option<ErrorKind>; 2] {
    let results = [guard.install_fence().await, guard.check_fence().await];
    results.map(|result| result.as_ref().err().map(FenceError::kind))
}

#[tokio::test(start_paused = true)]
async fn a_member_is_found_by_its_lock_or_any_form_of_its_name() {
    let world = World::new(Waiting::Poll);
    let rw_lock = world.rw_lock();
    let lock = world.lock("c");
    let semaphore = Semaphore::from_lock(world.lock("b"), 2).unwrap();
    let all = MultiLock::new([lock.clone().into(), rw_lock.reader(), semaphore.clone().into()]);
    let guard = all.unwrap().acquire().await.unwrap();
    let found = [
        guard.get(&rw_lock),
        guard.get(&semaphore),
        guard.get(&lock),
        guard.get(rw_lock.reader()),
        guard.get(name("b")),
        guard.get(String::from("c")),
        guard.get(b"a".as_slice()),
    ];

    let names = found.map(|holding| holding.unwrap().name().to_string());
    assert_eq!(names, ["a", "b", "c", "a", "b", "c", "a"]);
    assert!(guard.get("d").is_none());
}

#[tokio::test(start_paused = true)]
async fn each_permit_has_its_own_slot_and_read_token() {
    let world = World::new(Waiting::Poll);
    let semaphore = world.semaphore(3);
    let mut permits = Vec::new();
    for _ in 0..semaphore.limit() {
        permits.push(semaphore.try_acquire().await.unwrap());
    }
    assert!(permits.windows(2).all(|pair| pair[0].read_token() < pair[1].read_token()));
    let mut slots: Vec<_> = permits.iter().map(|permit| permit.slot()).collect();
    slots.sort_unstable();
    assert_eq!(slots, [0, 1, 2]);

    // A reader is not a permit, so it has no slot.
    let reader = world.rw_lock().read().await.unwrap();
    assert_eq!(reader.holdings()[0].slot(), None);
}

#[tokio::test(start_paused = true)]
async fn debug_output_shows_names_modes_and_tokens() {
    let world = World::new(Waiting::Poll);
    let lock = world.rw_lock();
    let semaphore = Member::from(world.semaphore(1));
    let members = [(lock.reader(), "shared"), (lock.writer(), "exclusive"), (semaphore, "permit")];
    for (member, mode) in members {
        assert!(format!("{member:?}").contains(&format!("mode: {mode:?}")), "{member:?}");
    }

    let guard = world.multi(["a", "b"]).acquire().await.unwrap();
    let expected = format!("name: {:?}, token: {:?}", name("b"), Some(guard.token("b")));
    assert!(format!("{guard:?}").contains(&expected), "{guard:?}");
}

#[tokio::test(start_paused = true)]
async fn readers_and_writers_are_told_of_a_token_below_a_remembered_one() {
    let lock = World::new(Waiting::Poll).rw_lock();
    let seen_and_got = |guard: MultiGuard| {
        let went_back = guard.get("a").and_then(Holding::token_went_back);
        went_back.map(|tokens| (tokens.seen.get(), tokens.got.get()))
    };
    assert_eq!(seen_and_got(lock.read().await.unwrap().into()), None);

    // After a token of 7 was seen, the store's next tokens, 2 and 3, have gone backwards.
    lock.remember(Token::new(7).unwrap());
    assert_eq!(seen_and_got(lock.read().await.unwrap().into()), Some((7, 2)));
    assert_eq!(seen_and_got(lock.write().await.unwrap().into()), Some((7, 3)));
}

#[tokio::test(start_paused = true)]
async fn a_later_writer_of_any_member_fences_off_the_guard() {
    // `b~slot~0` is the lock of the semaphore's only slot.
    for overtaken in ["a", "b", "b~slot~0", "c"] {
        let world = World::new(Waiting::Poll);
        let permit = Semaphore::from_lock(world.lock("b"), 1).unwrap();
        let all = MultiLock::new([world.rw_lock().reader(), permit.into(), world.lock("c").into()]);
        let guard = all.unwrap().acquire().await.unwrap();
        assert_eq!(fence_errors(&guard).await, [None; 2]);

        // Another client takes one of the locks, and installs its newer token.
        assert!(world.store.break_lease(&name(overtaken)).is_some());
        world.lock(overtaken).try_acquire().await.unwrap().install_fence().await.unwrap();
        assert_eq!(fence_errors(&guard).await, [Some(ErrorKind::StaleToken); 2], "{overtaken}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reader_fences_off_an_earlier_writer() {
    let world = World::new(Waiting::Poll);
    let writer = world.rw_lock().write().await.unwrap();
    writer.install_fence().await.unwrap();
    assert!(world.store.break_lease(&name("a")).is_some());
    let reader = world.rw_lock().try_read().await.unwrap();

    // The old writer passes the fence until the reader installs its token.
    assert!(writer.check_fence().await.is_ok());
    reader.install_fence().await.unwrap();
    assert_eq!(writer.check_fence().await.unwrap_err().kind(), ErrorKind::StaleToken);

    // A check whose request is lost reports the store's error, and not a stale token.
    world.store.fail_next_of(Kind::Other, Fault::LoseRequest);
    assert!(matches!(reader.check_fence().await, Err(FenceError::Store(_))));
}

#[tokio::test(start_paused = true)]
async fn without_fences_for_readers_a_permit_is_fenced_and_a_reader_is_refused() {
    let world = World::new(Waiting::Poll);
    let lock = Wrapped::new(&world).builder(&world, "a").build().unwrap();
    let reader = RwLock::from_lock(lock.clone()).unwrap().read().await.unwrap();
    assert_eq!(fence_errors(&reader).await, [Some(ErrorKind::Unsupported); 2]);

    // A permit is fenced by its slot, so it does not need fences for readers.
    let semaphore = Semaphore::from_lock(lock, 1).unwrap();
    let earlier = semaphore.acquire().await.unwrap();
    assert!(world.store.break_lease(&name("a~slot~0")).is_some());
    let later = semaphore.try_acquire().await.unwrap();
    assert_eq!(fence_errors(&later).await, [None; 2]);
    assert_eq!(fence_errors(&earlier).await, [Some(ErrorKind::StaleToken); 2]);
}

#[tokio::test(start_paused = true)]
async fn work_that_outlasts_one_member_is_reported_as_lost() {
    let world = World::new(Waiting::Poll);
    // The store's clock does not jump, so the release finds nothing wrong.
    let clock = VirtualClock::new();
    let brief = world.builder("b").clock(clock.clone()).build().unwrap();
    let long = world.builder("a").ttl(10 * TTL).clock(clock.clone()).build().unwrap();
    let both = MultiLock::new([long, brief]).unwrap();

    // The pause outlasts the lease of `b`, but not that of `a`.
    let result = both
        .with(async |guard| {
            assert_eq!(guard.check(), Ok(()));
            clock.suspend(TTL);
            guard.check().map_err(|lost| lost.reason)
        })
        .await;
    let Err(WithError::Lost { error, output }) = result else { panic!("{result:?}") };
    assert_eq!((error.reason, output), (LossReason::Expired, Some(Err(LossReason::Expired))));
}

#[cfg(unix)]
#[tokio::test(start_paused = true)]
async fn every_lease_has_its_descriptor_in_its_own_mode() {
    let world = World::new(Waiting::Poll);
    let lock = |name| Wrapped::new(&world).builder(&world, name).build().unwrap();
    let permit = Semaphore::from_lock(lock("b"), 1).unwrap();
    // `Wrapped` gives its locks file descriptors. The lock `c` is not wrapped, so it has none.
    let members = [Member::reader(lock("a")).unwrap(), permit.into(), world.lock("c").into()];
    let guard = MultiLock::new(members).unwrap().acquire().await.unwrap();
    let read = |descriptor| std::io::read_to_string(std::fs::File::from(descriptor)).unwrap();
    let locks: Vec<_> = guard.lock_descriptors().unwrap().into_iter().map(read).collect();
    assert_eq!(locks, ["shared a", "exclusive b~slot~0", "shared b"]);
}
