//! A fake Redis server that answers the handshake and the check for a restart. Like Redis 6, it takes
//! only one section for `INFO` and one setting for `CONFIG GET`.

use tenure_dialects::redis::{
    Script,
    resp::{self, Value},
};

#[derive(Clone, Copy)]
pub(super) struct Server {
    pub(super) mode: &'static str,
    pub(super) role: &'static str,
    pub(super) policy: &'static str,
    /// The setting `maxmemory`, in bytes. 0 is no limit.
    pub(super) memory_limit: u64,
    /// The reply to the check for a restart.
    pub(super) run: &'static str,
    pub(super) version: &'static str,
    /// Whether the append-only file is on.
    pub(super) has_aof: bool,
    /// The name of the field that reveals the product, such as `valkey_version`.
    pub(super) product: &'static str,
    /// The ID that `HELLO` shows.
    pub(super) client_id: Option<u64>,
    /// Commands that start with one of these get `refusal`.
    pub(super) hidden: &'static [&'static str],
    pub(super) refusal: &'static str,
}

impl Server {
    pub(super) const SAFE: Self = Self {
        mode: "standalone",
        role: "master",
        policy: "noeviction",
        memory_limit: 0,
        run: "running 00000000000000aa 0",
        version: "6.2.14",
        has_aof: true,
        product: "valkey_version",
        client_id: None,
        hidden: &[],
        refusal: "-NOPERM no\r\n",
    };

    /// Removes the handshake's commands from `sent`, and returns their replies.
    pub(super) fn serve(&self, sent: &mut Vec<u8>) -> String {
        let mut replies = String::new();
        while let Some(reply) = take_command(&mut sent.clone()).and_then(|it| self.reply(&it)) {
            take_command(sent);
            replies += &reply;
        }
        assert!(replies.is_empty() || sent.is_empty(), "something was sent behind the check");
        replies
    }

    /// Returns the encoded reply to `command`, or `None` if that is not part of the handshake.
    pub(super) fn reply(&self, command: &str) -> Option<String> {
        let Self { mode, role, policy, memory_limit, version, has_aof, product, .. } = *self;
        let pair = |name, value| format!("{}{}", bulk(name), bulk(value));
        let section = |name| match name {
            "server" => format!("{product}:9\r\nredis_version:{version}\r\nredis_mode:{mode}\r\n"),
            "cluster" => format!("cluster_enabled:{}\r\n", u8::from(mode == "cluster")),
            "memory" => format!("maxmemory:{memory_limit}\r\nmaxmemory_policy:{policy}\r\n"),
            "persistence" => format!("aof_enabled:{}\r\n", u8::from(has_aof)),
            "replication" => format!("role:{role}\r\nconnected_slaves:0\r\n"),
            _ => String::new(),
        };
        Some(match command.split(' ').collect::<Vec<_>>()[..] {
            _ if self.hidden.iter().any(|it| command.starts_with(it)) => self.refusal.into(),
            ["EVAL", ..] if command.contains(Script::RESTART.source) => bulk(self.run),
            ["AUTH", ..] | ["SELECT", _] => "+OK\r\n".into(),
            ["CONFIG", "GET", name] => {
                let value = match name {
                    "maxmemory-policy" => policy,
                    "appendfsync" => "always",
                    "appendonly" if has_aof => "yes",
                    _ => "no",
                };
                format!("*2\r\n{}", pair(name, value))
            }
            ["PUBSUB", "NUMSUB", channel] => format!("*2\r\n{}:0\r\n", bulk(channel)),
            ["HELLO", protocol] => {
                let header = if protocol == "3" { "%7" } else { "*14" };
                let id = self
                    .client_id
                    .map_or_else(|| pair("other", "1"), |id| format!("+id\r\n:{id}\r\n"));
                let fields = [
                    id,
                    pair("version", version),
                    pair(product, "9"),
                    pair("mode", mode),
                    pair("role", role),
                ];
                let modules = "+modules\r\n*1\r\n*2\r\n+name\r\n$-1\r\n";
                format!("{header}\r\n+proto\r\n:{protocol}\r\n{}{modules}", fields.concat())
            }
            ["INFO", name] => bulk(&section(name)),
            ["INFO"] => bulk(&["server", "memory", "replication", "cluster"].map(section).concat()),
            _ => return None,
        })
    }
}

/// Removes the first command from `sent`, and returns it with spaces between its words.
pub(super) fn take_command(sent: &mut Vec<u8>) -> Option<String> {
    let Ok(Some((Value::Array(words), length))) = resp::decode(sent) else { return None };
    let words: Vec<_> = words.iter().filter_map(|word| word.as_text()).collect();
    let command = String::from_utf8(words.join(&b' ')).ok();
    sent.drain(..length);
    command
}

/// Encodes `text` as a RESP bulk string.
pub(super) fn bulk(text: &str) -> String {
    format!("${}\r\n{text}\r\n", text.len())
}

/// Returns a RESP3 push on `channel`. `payload` must already be encoded.
pub(super) fn push(kind: &str, channel: &str, payload: &str) -> String {
    format!(">3\r\n{}{}{payload}", bulk(kind), bulk(channel))
}
