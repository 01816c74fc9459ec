//! What the handshake sends to servers that hide some of their settings, and what it concludes.

use tenure_dialects::redis::client::{Action, Options};

use super::{
    Host, bulk,
    server::{Server, take_command},
};

/// Each set of commands that a server can refuse while its other commands still reveal whether it
/// is safe.
const PARTLY_HIDDEN: [&[&str]; 5] = [&[], &["CONFIG"], &["HELLO"], &["CONFIG", "HELLO"], &["INFO"]];

#[test]
fn a_handshake_takes_one_round_trip_unless_settings_are_hidden() {
    // Each pair is the number of round trips on the first socket and on the second.
    for (hidden, expected) in
        PARTLY_HIDDEN.into_iter().zip([[1, 1], [2, 1], [2, 2], [3, 2], [1, 1]])
    {
        let mut host = Host::new("job", Options::new().login("app", "secret").database(2));
        let round_trips = [(); 2].map(|()| {
            // The last one is the check for a restart.
            let count = host.handshake(Server { hidden, ..Server::SAFE }) - 1;
            // A replica's error makes the client open a new socket.
            host.answer("EVALSHA", "-READONLY no\r\n");
            host.wake();
            count
        });
        assert_eq!(round_trips, expected, "without {hidden:?}");
        assert!(host.log.matches("Hidden").count() <= 1, "{}", host.log);
    }
}

#[test]
fn every_connection_refuses_an_unsafe_server_through_any_source() {
    let refusals = ["-NOPERM no\r\n", "-ERR unknown command\r\n", "-ERR no\r\n", "*0\r\n"];
    for (server, cause) in [
        (Server { policy: "allkeys-lru", ..Server::SAFE }, "allkeys-lru"),
        (Server { policy: "newest", ..Server::SAFE }, "not a policy"),
        (Server { role: "replica", ..Server::SAFE }, "a replica"),
        (Server { mode: "sentinel", ..Server::SAFE }, "a Sentinel"),
        (Server { mode: "cluster", ..Server::SAFE }, "cluster"),
        (Server { product: "garnet_version", ..Server::SAFE }, "Garnet"),
    ] {
        let cases = PARTLY_HIDDEN.into_iter().flat_map(|hidden| refusals.map(|it| (hidden, it)));
        let sections: [&[_]; 2] =
            [&["CONFIG", "HELLO", "INFO "], &["CONFIG", "HELLO", "INFO m", "INFO s", "INFO c"]];
        for (hidden, refusal) in
            cases.chain(sections.map(|it| (it, "-ERR unsupported section\r\n")))
        {
            // The server is refused on a first socket, on a later one, and on one with wake-ups.
            let mut later = Host::ready();
            later.answer("EVALSHA", "-READONLY no\r\n");
            later.wake();
            for mut host in
                [Host::new("job", Options::new()), later, Host::with_wake_ups("job", "")]
            {
                host.handshake(Server { hidden, refusal, ..server });
                assert!(host.log.contains(cause) && host.sent.is_empty(), "{cause}: {hidden:?}");
            }
        }
    }
}

#[test]
fn warnings_come_through_any_source() {
    let weak = Server { policy: "volatile-lru", version: "6.0.9", has_aof: false, ..Server::SAFE };
    for hidden in PARTLY_HIDDEN {
        let mut host = Host::new("job", Options::new().allow_eviction());
        host.handshake(Server { hidden, ..weak });
        host.expect(match hidden {
            ["INFO"] => &["EvictsLocks", "InfoHidden"],
            _ => &["EvictsLocks", "NoAppendOnlyFile", "OldVersion"],
        });
    }
}

#[test]
fn a_refused_login_is_reported_instead_of_the_errors_that_follow_it() {
    let mut host = Host::new("job", Options::new().login("", "wrong"));
    host.open();
    // The seven commands that follow the login in the pipeline fail too.
    host.receive(&format!("-WRONGPASS no\r\n{}", "-NOAUTH no\r\n".repeat(7)));
    host.expect(&["WRONGPASS", "close", "permanent: true", "Closed"]);
}

/// These are the replies of Kvrocks, whose `AUTH` takes no user name.
#[test]
fn a_server_without_users_gets_only_the_password() {
    let refusal = format!("-ERR wrong number of arguments\r\n{}", "-NOAUTH no\r\n".repeat(7));
    let refused_host = |user| {
        let mut host = Host::new("job", Options::new().login(user, "secret"));
        host.open();
        host.sent.clear();
        host.receive(&refusal);
        host
    };

    // The name of the default user can be left out, so the login is repeated without it.
    for user in ["", "default"] {
        let mut host = refused_host(user);
        assert_eq!(take_command(&mut host.sent.clone()).unwrap(), "AUTH secret");
        host.handshake(Server::SAFE);
        host.answer("EVALSHA", &bulk("granted 7"));
        host.expect(&["Acquired"]);
    }

    // The error is reported if the second login fails too, or if the user has another name.
    let mut refused_twice = refused_host("");
    refused_twice.receive(&refusal);
    for host in [refused_twice, refused_host("app")] {
        assert!(host.log.contains("wrong number") && host.sent.is_empty(), "{}", host.log);
    }
}

#[test]
fn a_host_may_read_between_the_parts_of_a_long_login() {
    // 192 bytes is the longest name.
    let name = "n".repeat(192);
    let token = "t".repeat(700);
    for length in 1..token.len() {
        let mut host =
            Host::new(&name, Options::new().login("", &token[..length]).database(u32::MAX));
        // The second pipeline to this server is the longest.
        let server = Server { hidden: &["CONFIG"], ..Server::SAFE };
        host.handshake(server);
        host.answer("EVALSHA", "-READONLY no\r\n");
        host.wake();
        host.lock.connected(host.now, host.socket);
        while let Action::Send(bytes) = host.lock.poll(host.now) {
            assert!(!bytes.is_empty());
            host.sent.extend(bytes);
            let replies = server.serve(&mut host.sent);
            host.lock.received(host.now, host.socket, replies.as_bytes());
        }
        host.answer("EVALSHA", &bulk("granted 7"));
    }
}

#[test]
fn a_reply_that_stops_part_way_is_reported_as_such() {
    for is_closed in [false, true] {
        let mut checking = Host::new("job", Options::new());
        checking.connect();
        for mut host in [checking, Host::ready()] {
            host.receive("$9\r\ngra");
            if is_closed {
                host.lock.closed(host.now, host.socket);
            }
            host.wake();
            let text = if is_closed { "ended part-way" } else { "stopped part-way" };
            assert!(host.log.contains(text), "{}", host.log);
        }
    }
}

#[test]
fn a_line_that_loses_replies_while_the_host_writes_gets_one_command_at_a_time() {
    for (policy, outcome) in [("noeviction", "Acquired"), ("allkeys-lru", "allkeys-lru")] {
        // The line keeps only this many of the bytes that arrive too early.
        for capacity in 0..64 {
            let mut host = Host::new("job", Options::new());
            let mut opened = 0;
            while !host.log.contains(outcome) {
                assert!(host.socket <= 3, "{capacity}: {}", host.log);
                if opened != host.socket {
                    opened = host.socket;
                    host.open();
                }
                let mut replies = String::new();
                while let Some(command) = take_command(&mut host.sent) {
                    replies.truncate(capacity);
                    let reply = Server { policy, ..Server::SAFE }.reply(&command);
                    replies += &reply.unwrap_or_else(|| bulk("granted 7"));
                }
                if replies.is_empty() { host.wake() } else { host.receive(&replies) }
            }
        }
    }
}
