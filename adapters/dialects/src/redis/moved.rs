/// A cluster's redirection to another node. The request was not executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Moved<'a> {
    /// The hash slot.
    pub slot: u16,
    /// The host of the node that owns the slot, or `None` for the host that sent the redirection.
    pub host: Option<&'a str>,
    /// The port of that node.
    pub port: u16,
    /// `true` for `ASK`: the slot is migrating, so send only this request there, directly after
    /// `ASKING`. `false` for `MOVED`: the slot has moved permanently.
    pub once: bool,
}

impl<'a> Moved<'a> {
    /// Parses `MOVED slot host:port` or `ASK slot host:port`, given without the leading `-`.
    #[must_use]
    pub fn read(line: &'a [u8]) -> Option<Self> {
        let line = core::str::from_utf8(line).ok()?;
        let (once, target) = match line.strip_prefix("MOVED ") {
            Some(target) => (false, target),
            None => (true, line.strip_prefix("ASK ")?),
        };
        let (slot, address) = target.split_once(' ')?;
        // Split at the last colon, because an IPv6 address contains colons.
        let (host, port) = address.rsplit_once(':')?;
        let host = if matches!(host, "" | "?") { None } else { Some(host) };
        let slot = slot.parse().ok().filter(|&slot| slot < super::SLOTS)?;
        Some(Self { slot, host, port: port.parse().ok()?, once })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirections_are_read() {
        let moved = |host, port| Some(Moved { slot: 3999, host, port, once: false });
        let ask = Some(Moved { slot: 3999, host: Some("::1"), port: 6381, once: true });
        for (line, wanted) in [
            ("MOVED 3999 127.0.0.1:6381", moved(Some("127.0.0.1"), 6381)),
            ("MOVED 3999 ::1:6381", moved(Some("::1"), 6381)),
            ("MOVED 3999 node.example:6381", moved(Some("node.example"), 6381)),
            ("MOVED 3999 :6381", moved(None, 6381)),
            ("MOVED 3999 ?:6381", moved(None, 6381)),
            ("ASK 3999 ::1:6381", ask),
            ("ASKED 3999 127.0.0.1:6381", None),
            ("ASK MOVED 3999 127.0.0.1:6381", None),
            ("MOVED 16384 127.0.0.1:6381", None),
            ("MOVED 3999 127.0.0.1", None),
            ("MOVED 3999 127.0.0.1:65536", None),
            ("MOVED 3999", None),
            ("MOVED", None),
        ] {
            assert_eq!(Moved::read(line.as_bytes()), wanted, "{line}");
        }
    }
}
