//! Serves the simulated store of `world.rs` as a lock endpoint and as a Redis server.

use std::{
    collections::HashSet,
    convert::Infallible,
    future::pending,
    io,
    task::{Context, Poll},
};

use serde_json::{Value, json};
use tenure_core::{Refusal, Seniority};
use tenure_dialects::redis::Script;
use tenure_lite::{Locks, RedisOptions, Response, Store, Stream, TokioIo};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufWriter, DuplexStream, duplex, split};

use crate::{
    handshake::{Server, bulk, push, take_command},
    world::{Kind, Open, Verdict, World, sleep},
};

pub(crate) fn endpoint(world: &World) -> Locks<World, impl Store + use<>> {
    let world = world.clone();
    Locks::endpoint(world.clone(), move |body: String| {
        // A request that was sent arrives even if it is dropped.
        let open = world.open();
        let response = tokio::spawn(answer(world.clone(), body));
        async move {
            let _open = open;
            response.await
        }
    })
}

/// Answers one request to the lock endpoint. It never returns if the request or reply is lost.
pub(crate) async fn answer(world: World, body: String) -> Response {
    let request: Value = serde_json::from_str(&body).expect("the body is JSON");
    let [kind, name, nonce] =
        ["kind", "name", "nonce"].map(|field| request[field].as_str().expect(field));
    let kind = match kind {
        "acquire" => Kind::Acquire,
        "renew" => Kind::Renew,
        _ => Kind::Release,
    };
    // A renewal with the wrong token must find the lease gone.
    let token = request["token"].as_str().and_then(|text| text.parse().ok());
    let nonce = if kind == Kind::Renew && token != world.holder(name) { "" } else { nonce };
    let ttl = request["ttl"].as_u64().unwrap_or_default();

    let mut reply = match world.request(kind, [name, name, nonce], ttl).await {
        Some(Verdict::Granted(token)) => json!({ "kind": "granted", "token": token.to_string() }),
        Some(Verdict::Word(word)) => json!({ "kind": word }),
        Some(Verdict::Busy(_)) => json!({ "kind": "busy" }),
        Some(Verdict::Refused) => return Response::new(403, "Forbidden"),
        None => pending().await,
    };
    reply["tenure"] = 1.into();
    reply["id"] = request["id"].clone();
    reply["ttl"] = ttl.into();
    Response::new(200, reply.to_string())
}

pub(crate) fn redis(world: &World) -> Locks<World, impl Store + use<>> {
    let world = world.clone();
    Locks::redis(world.clone(), RedisOptions::new(), move || {
        let open = world.open();
        world.state().connects += 1;
        async move {
            sleep(20).await;
            let size = if open.0.state().has_large_buffers { 4_096 } else { 100 };
            let (client, server) = duplex(size);
            tokio::spawn(serve(open.0.clone(), server));
            Ok::<_, Infallible>(Link {
                io: TokioIo(BufWriter::with_capacity(64, client)),
                _open: open,
            })
        }
    })
}

/// A stream that takes a command in several writes, and needs a flush.
struct Link {
    io: TokioIo<BufWriter<DuplexStream>>,
    _open: Open,
}

impl Stream for Link {
    type Error = io::Error;

    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        self.io.poll_read(cx, buffer)
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.io.poll_write(cx, bytes)
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.poll_flush(cx)
    }
}

/// Serves one Redis connection. Like a server with a `timeout`, it closes it after an idle minute.
async fn serve(world: World, stream: DuplexStream) -> io::Result<()> {
    let (mut reader, mut writer) = split(stream);
    let mut received = Vec::new();
    let mut releases = world.releases.subscribe();
    let mut replies = String::new();
    let mut channels = HashSet::<String>::new();
    loop {
        tokio::select! {
            biased;
            length = reader.read_buf(&mut received) => if length? == 0 { return Ok(()) },
            length = writer.write(replies.as_bytes()), if !replies.is_empty() => {
                replies.drain(..length?);
            }
            Ok(name) = releases.recv() => {
                if let Some(channel) = channels.get(&format!("__tenure:1:free:{name}")) {
                    replies += &push("message", channel, &bulk(&name));
                }
            }
            () = sleep(60_000) => return Ok(()),
        }

        while let Some(command) = take_command(&mut received) {
            let command = command.replace(Script::RENEW.source, Script::RENEW.sha1);
            let mut waiter = None;
            let (kind, name, nonce, ttl) = match command.split(' ').collect::<Vec<_>>()[..] {
                [_, sha, _, name, _, nonce, ttl, ref seniority @ ..]
                    if [Script::ACQUIRE.sha1, Script::WAITER.sha1].contains(&sha) =>
                {
                    waiter = read_seniority(seniority);
                    (Kind::Acquire, name, nonce, ttl)
                }
                [_, sha, _, name, _, id] if sha == Script::WAITER.sha1 => {
                    let id = u64::from_str_radix(id, 16).map_err(io::Error::other)?;
                    world.state().reservations.retain(|key, it| key != name || it.id != id);
                    replies += &bulk("released");
                    continue;
                }
                [_, sha, _, name, nonce, ttl] if sha == Script::RENEW.sha1 => {
                    (Kind::Renew, name, nonce, ttl)
                }
                ["EVALSHA", _, _, name, nonce, ..] => (Kind::Release, name, nonce, "0"),
                ["SUBSCRIBE", channel] => {
                    channels.insert(channel.to_owned());
                    replies += &push("subscribe", channel, ":1\r\n");
                    continue;
                }
                ["UNSUBSCRIBE", channel] => {
                    channels.remove(channel);
                    replies += &push("unsubscribe", channel, ":0\r\n");
                    continue;
                }
                _ => {
                    replies += &Server::SAFE.reply(&command).ok_or(io::ErrorKind::InvalidData)?;
                    continue;
                }
            };
            let ttl = ttl.parse().map_err(io::Error::other)?;
            // On Redis, all locks share one token counter.
            replies += &match world.request_as(waiter, kind, [name, "", nonce], ttl).await {
                Some(Verdict::Granted(token)) => bulk(&format!("granted {token}")),
                Some(Verdict::Word("busy") | Verdict::Busy(Refusal::Held)) => bulk("busy 30000 -"),
                Some(Verdict::Busy(Refusal::Reserved)) => bulk("busy 2000 reserved"),
                Some(Verdict::Busy(Refusal::Foreign)) => bulk("busy 30000 foreign"),
                Some(Verdict::Word(word)) => bulk(word),
                Some(Verdict::Refused) => "-NOPERM 403\r\n".into(),
                None => pending().await,
            };
        }
    }
}

/// Reads a waiter's ID, its age and the TTL of its reservation.
fn read_seniority(words: &[&str]) -> Option<Seniority> {
    let [id, age_ms, ttl] = words else { return None };
    let id = u64::from_str_radix(id, 16).ok()?;
    Some(Seniority { id, age_ms: age_ms.parse().ok()?, reserves: *ttl != "0" })
}
