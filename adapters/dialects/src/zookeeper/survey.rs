//! Requests that reveal a server's settings, sent on a separate connection.

use core::time::Duration;

/// The four-letter command that servers allow by default.
pub const SRVR: &[u8] = b"srvr";

/// The command that shows the configuration, if `4lw.commands.whitelist` allows it.
pub const CONF: &[u8] = b"conf";

/// Returns the request that opens a session. The server grants the allowed timeout nearest to
/// `millis`: its minimum for 1, and its maximum for [`i32::MAX`].
#[must_use]
pub fn open(millis: i32) -> [u8; 49] {
    const BODY_LEN: i32 = 45;
    const PASSWORD_LEN: i32 = 16;

    // The frame holds its length, the protocol version, the last zxid seen, the timeout, the
    // session ID, the password and the read-only flag. All but three fields are zero.
    let mut frame = [0; 49];
    for (offset, value) in [(0, BODY_LEN), (16, millis), (28, PASSWORD_LEN)] {
        for (slot, byte) in frame.iter_mut().skip(offset).zip(value.to_be_bytes()) {
            *slot = byte;
        }
    }
    frame
}

/// Returns the timeout granted in the response to [`open`], or `None` if it is incomplete or
/// invalid.
#[must_use]
pub fn opened(answer: &[u8]) -> Option<Duration> {
    let (length, frame) = answer.split_first_chunk()?;
    let length = usize::try_from(i32::from_be_bytes(*length)).ok()?;
    let frame = frame.get(..length)?;
    let (_version, frame) = frame.split_first_chunk::<4>()?;
    let (millis, frame) = frame.split_first_chunk()?;
    let (session, _) = frame.split_first_chunk()?;
    let millis = u64::try_from(i32::from_be_bytes(*millis)).ok()?;
    (i64::from_be_bytes(*session) != 0).then(|| Duration::from_millis(millis))
}

/// Returns the request that closes the session.
#[must_use]
pub const fn close() -> [u8; 12] {
    const CLOSE_SESSION: i32 = -11;
    let [a, b, c, d] = CLOSE_SESSION.to_be_bytes();
    // The frame holds its length (8), a request ID (1) and the operation's code.
    [0, 0, 0, 8, 0, 0, 0, 1, a, b, c, d]
}

/// Parses the version, such as `(3, 8, 0)`, from the response to [`SRVR`].
#[must_use]
pub fn version(srvr: &str) -> Option<(u32, u32, u32)> {
    let text = srvr.lines().find_map(|line| line.strip_prefix("Zookeeper version:"))?.trim();
    let mut numbers = text.split(|c: char| !c.is_ascii_digit()).map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

/// Parses `tickTime` from the response to [`CONF`].
#[must_use]
pub fn tick(conf: &str) -> Option<Duration> {
    let text = conf.lines().find_map(|line| line.strip_prefix("tickTime="))?;
    text.trim().parse().ok().map(Duration::from_millis)
}

/// Counts the voting servers in the content of `/zookeeper/config`. Returns 0 for a standalone
/// server.
#[must_use]
pub fn voters(config: &str) -> usize {
    config.lines().filter(|line| line.starts_with("server.") && !line.contains(":observer")).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_request_follows_the_protocol() {
        let frame = open(0x0102_0304);
        assert_eq!(frame[..4], [0, 0, 0, 45]);
        assert_eq!(frame[4..16], [0; 12]);
        assert_eq!(frame[16..20], [1, 2, 3, 4]);
        assert_eq!(frame[20..28], [0; 8]);
        assert_eq!(frame[28..32], [0, 0, 0, 16]);
        assert_eq!(frame[32..], [0; 17]);
    }

    #[test]
    fn only_a_complete_response_is_parsed() {
        // A 37-byte body, with a timeout of 4,000 ms (0x0fa0) and the session ID 7.
        let mut answer = [0; 41];
        answer[3] = 37;
        answer[10] = 0x0f;
        answer[11] = 0xa0;
        answer[19] = 7;
        assert_eq!(opened(&answer), Some(Duration::from_millis(4_000)));
        for cut in 0..answer.len() {
            assert_eq!(opened(&answer[..cut]), None);
        }
        // A session ID of 0 means that the server refused the session.
        answer[19] = 0;
        assert_eq!(opened(&answer), None);
        for hostile in
            [&[0xff; 64][..], &[0, 0, 0, 0], &[0, 0, 0, 2, 1, 2], b"HTTP/1.1 400 Bad Request"]
        {
            assert_eq!(opened(hostile), None);
        }
    }

    #[test]
    fn version_tick_and_voters_are_parsed() {
        let srvr = "Zookeeper version: 3.8.0-5a02a05eddb59aee6ac762f7ea82e92a68eb9c0f, built on x\n\
                    Latency min/avg/max: 0/0.0/0\nMode: standalone\n";
        assert_eq!(version(srvr), Some((3, 8, 0)));
        assert_eq!(version("Zookeeper version: 3.9"), None);
        assert_eq!(version("srvr is not executed because it is not in the whitelist.\n"), None);
        assert_eq!(tick("clientPort=2181\ntickTime=2000\n"), Some(Duration::from_secs(2)));
        assert_eq!(tick("tickTime=-1\n"), None);
        assert_eq!(tick(""), None);
        let config = "server.1=a:2888:3888:participant;0.0.0.0:2181\n\
                      server.2=b:2888:3888:observer;0.0.0.0:2181\n\
                      server.3=c:2888:3888\nversion=0";
        assert_eq!(voters(config), 2);
        assert_eq!(voters(""), 0);
    }
}
