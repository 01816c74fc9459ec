//! The README's program on embassy-net, with a round trip of 400 ms to a second stack.

use std::{
    cell::RefCell,
    collections::VecDeque,
    pin::pin,
    task::{Context, Waker},
};

use embassy_futures::select::{select, select5};
use embassy_net::{
    Config, Ipv4Cidr, Stack, StackResources, StaticConfigV4,
    driver::{Capabilities, Driver, HardwareAddress, LinkState, RxToken, TxToken},
    tcp::{
        TcpSocket,
        client::{TcpClient, TcpClientState},
    },
};
use embassy_time::{Duration, Instant, Timer};
use embedded_io_async::{Read, Write};
use tenure_embassy::{Connect as _, Leases, Options, Tcp};

use crate::{
    TTL, config,
    redis::Redis,
    time::{simulate, task},
};

const ROUND_TRIP_MILLIS: u64 = 400;

/// The packets in one direction, each with its time of arrival.
type Wire = RefCell<VecDeque<(Instant, Vec<u8>)>>;

/// A network device for one end of the link.
struct Port<'a> {
    incoming: &'a Wire,
    outgoing: &'a Wire,
}

struct Packet(Vec<u8>);

/// Both stacks run in one task, so the sender's waker is also the receiver's.
struct Sender<'a>(&'a Wire, Waker);

impl Driver for Port<'_> {
    type RxToken<'a>
        = Packet
    where
        Self: 'a;
    type TxToken<'a>
        = Sender<'a>
    where
        Self: 'a;

    fn receive(&mut self, cx: &mut Context<'_>) -> Option<(Packet, Sender<'_>)> {
        let arrival = self.incoming.borrow().front()?.0;
        if arrival > Instant::now() {
            let _ = pin!(Timer::at(arrival)).poll(cx);
            return None;
        }
        let (_, bytes) = self.incoming.borrow_mut().pop_front()?;
        Some((Packet(bytes), self.transmit(cx)?))
    }

    fn transmit(&mut self, cx: &mut Context<'_>) -> Option<Sender<'_>> {
        Some(Sender(self.outgoing, cx.waker().clone()))
    }

    fn link_state(&mut self, _: &mut Context<'_>) -> LinkState {
        LinkState::Up
    }

    fn capabilities(&self) -> Capabilities {
        let mut capabilities = Capabilities::default();
        capabilities.max_transmission_unit = 1500;
        capabilities
    }

    fn hardware_address(&self) -> HardwareAddress {
        HardwareAddress::Ip
    }
}

impl RxToken for Packet {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(mut self, read: F) -> R {
        read(&mut self.0)
    }
}

impl TxToken for Sender<'_> {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, length: usize, write: F) -> R {
        let mut bytes = vec![0; length];
        let result = write(&mut bytes);
        let arrival = Instant::now() + Duration::from_millis(ROUND_TRIP_MILLIS / 2);
        self.0.borrow_mut().push_back((arrival, bytes));
        self.1.wake();
        result
    }
}

fn address(host: u8) -> Config {
    let address = Ipv4Cidr::new([192, 0, 2, host].into(), 24);
    Config::ipv4_static(StaticConfigV4 { address, gateway: None, dns_servers: Default::default() })
}

/// Serves connections, and forgets each after 15 s, so that the device's next packet gets a reset.
async fn serve(stack: Stack<'_>, redis: &Redis) {
    loop {
        let mut received = [0; 4096];
        let mut to_send = [0; 4096];
        let mut bytes = [0; 4096];
        let mut socket = TcpSocket::new(stack, &mut received, &mut to_send);
        socket.accept(6379).await.unwrap();
        let mut server = redis.clone().connect().await.unwrap();
        let relay = async {
            while let Ok(length @ 1..) = socket.read(&mut bytes).await {
                server.write_all(&bytes[..length]).await.unwrap();
                server.flush().await.unwrap();
                if !redis.server().answers.is_empty() {
                    let length = server.read(&mut bytes).await.unwrap();
                    socket.write_all(&bytes[..length]).await.unwrap();
                }
            }
        };
        select(relay, Timer::after_secs(15)).await;
    }
}

#[test]
fn a_connection_takes_three_round_trips_after_tcps_own_and_a_lease_survives_reconnects() {
    let redis = Redis::default();
    redis.server().password = "secret";
    // The replies to the check are then as long as a real server's.
    redis.server().info = "name:val\r\n".repeat(50);
    let mut leases = Leases::new(config().grace((TTL / 5).into()), ["valve"]).unwrap();
    let ([mut valve], mut runner) = leases.split();
    let link = runner.link();

    simulate(async {
        let up = Wire::default();
        let down = Wire::default();
        let [mut ours, mut theirs] = [(); 2].map(|()| StackResources::<3>::new());
        let (device, mut device_network) =
            embassy_net::new(Port { incoming: &down, outgoing: &up }, address(7), &mut ours, 1);
        let (server, mut server_network) =
            embassy_net::new(Port { incoming: &up, outgoing: &down }, address(1), &mut theirs, 2);

        let buffers = TcpClientState::<1, 1024, 1024>::new();
        let client = TcpClient::new(device, &buffers);
        let options = Options::new().login("app", "secret").database(2).prefix("shop:").unwrap();
        let run = runner.run_with(Tcp::new(&client, ([192, 0, 2, 1], 6379).into()), options);

        let work = async {
            link.connect([1; 16]).await.unwrap();
            // One round trip is TCP's own, and three set up the connection.
            assert_eq!(Instant::now().as_millis() / ROUND_TRIP_MILLIS, 1 + 3);
            let guard = valve.try_acquire([2; 16]).await.unwrap();
            assert!(select(Timer::after_secs(100), guard.stopping()).await.is_first());
            assert!(guard.release().await.confirmed && redis.connections() >= 5);
        };
        select5(
            work,
            task(run),
            task(serve(server, &redis)),
            device_network.run(),
            server_network.run(),
        )
        .await;
    });
}
