//! *Stray* replies: values from the server that answer no command. Replies are matched to requests
//! by their order, so a stray one must not make a request take the reply to another.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::poll;
use tenure_core::Reply;
use tenure_redis::RedisStore;
use tenure_store::{Call, Store as _};
use tokio::{sync::mpsc::UnboundedSender, time::timeout};

use crate::{
    asking::*,
    support::{Proxy, Server},
};

/// Values of a type that no script returns.
const WRONG_TYPES: [&str; 5] = [
    "*3\r\n$7\r\nmessage\r\n$17\r\n__tenure:1:free:a\r\n$1\r\na\r\n",
    ">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n",
    "+OK\r\n",
    ":1\r\n",
    "$-1\r\n",
];

/// Values of the right type, whose text is no valid reply to the request.
const WRONG_TEXTS: [&str; 2] = ["$4\r\njunk\r\n", "$7\r\nrenewed\r\n"];

/// A client, and the proxy through which its replies can be replaced.
struct Client {
    store: RedisStore,
    proxy: Proxy,
    /// The sender of bytes to the store's first connection. The server's replies are passed on only
    /// while this is `Some`.
    input: Arc<Mutex<Option<UnboundedSender<Vec<u8>>>>>,
}

impl Client {
    /// Connects with the URL `options`. With `?queue=fair`, each request is a command of its own.
    async fn new(server: &Server, options: &str) -> Self {
        let proxy = server.proxy().await;
        let mut taps = proxy.tap();
        let input = Arc::new(Mutex::new(None));
        let first_input = Arc::clone(&input);
        tokio::spawn(async move {
            let mut first_input = Some(first_input);
            while let Some(mut tap) = taps.recv().await {
                let input = first_input.take().unwrap_or_default();
                *input.lock().unwrap() = Some(tap.to_client);
                tokio::spawn(async move {
                    while let Some(reply) = tap.from_server.recv().await {
                        if let Some(input) = &*input.lock().unwrap() {
                            drop(input.send(reply));
                        }
                    }
                });
            }
        });
        Self { store: connect_counting(proxy.url() + options).await, proxy, input }
    }

    /// Withholds the server's replies from now on, and returns the sender with which the test
    /// supplies its own.
    fn take_input(&self) -> UnboundedSender<Vec<u8>> {
        self.input.lock().unwrap().take().unwrap()
    }

    /// Waits until the store has closed its connections.
    async fn until_disconnected(&self) {
        let closed = async {
            while self.proxy.open_connections() > 0 {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        timeout(Duration::from_secs(20), closed).await.expect("the connection must close");
    }
}

/// Sends two requests, and answers them with `stray` and a grant. The first request is polled for
/// its reply only if `reads_first` is set.
async fn check_second_request_is_unknown(server: &Server, stray: &str, reads_first: bool) {
    let client = Client::new(server, "?queue=fair").await;
    let input = client.take_input();
    let own = name("own");
    let held = name("held");
    let notices = ignore_notices();
    let call = |lock, request| Call { lock, request, time_left: Some(TTL), notices: &notices };
    let mut first = client.store.execute(call(&own, enqueue(1)));
    let mut second = client.store.execute(call(&held, enqueue(2)));
    for request in [&mut first, &mut second] {
        let heard = client.proxy.heard();
        assert!(poll!(request).is_pending());
        heard.await;
    }

    input.send(format!("{stray}$9\r\ngranted 7\r\n").into()).unwrap();
    if reads_first {
        assert_eq!(first.await.unwrap_err().failure(), UNKNOWN, "{stray:?}");
    }
    let error = second.await.expect_err(stray);
    assert_eq!(error.failure(), UNKNOWN, "{stray:?}");
    assert!(error.to_string().contains("no proxy changes replies"), "{error}");

    // The store closes the connection, and a new one works.
    client.until_disconnected().await;
    assert_eq!(send(&client.store, &name("free"), release(3)).await.unwrap(), Reply::Gone);
}

#[tokio::test]
async fn a_wrong_type_fails_later_requests_even_if_its_own_is_never_polled() {
    let server = Server::start(&[]);
    for stray in WRONG_TYPES {
        check_second_request_is_unknown(&server, stray, false).await;
    }
}

#[tokio::test]
async fn a_wrong_text_fails_requests_whose_replies_have_arrived() {
    let server = Server::start(&[]);
    for stray in WRONG_TEXTS {
        check_second_request_is_unknown(&server, stray, true).await;
    }
}

#[tokio::test]
async fn a_grant_is_not_believed_if_a_reply_to_no_command_comes_with_it() {
    let server = Server::start(&[]);
    let client = Client::new(&server, "").await;
    let input = client.take_input();
    let answer = async {
        client.proxy.heard().await;
        input.send("$9\r\ngranted 7\r\n$8\r\nbusy 9 3\r\n".into()).unwrap();
    };

    let lock = name("held");
    let ((), failure) = tokio::join!(biased; answer, failure(&client.store, &lock, acquire(1)));
    assert_eq!(failure, UNKNOWN);
    client.until_disconnected().await;
}

#[tokio::test]
async fn a_push_is_no_reply() {
    let server = Server::start(&[]);
    let client = Client::new(&server, "").await;
    let input = client.input.lock().unwrap().clone().unwrap();
    input.send(">2\r\n$6\r\nMOVING\r\n:1\r\n".into()).unwrap();

    assert_eq!(send(&client.store, &name("free"), acquire(1)).await.unwrap(), granted(1, 1));
    assert_eq!(client.proxy.connections(), 1);
}
