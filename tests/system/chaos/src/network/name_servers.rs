//! Two DNS servers that resolve every name to the far end of the link.

use std::{net::UdpSocket, thread};

use anyhow::Result;

use super::{
    fault::Fault,
    link::Link,
    namespace::{NAME_SERVERS, REMOTE},
};

/// The type A and the class IN, with which a question for an IPv4 address ends.
const ADDRESS: [u8; 4] = [0, 1, 0, 1];

/// Starts the servers, which run until the process exits.
pub(super) fn start(link: &Link) -> Result<()> {
    for address in NAME_SERVERS {
        let socket = UdpSocket::bind((address, 53))?;
        let link = link.clone();
        thread::spawn(move || {
            let mut query = [0; 512];
            while let Ok((length, client)) = socket.recv_from(&mut query) {
                if address != NAME_SERVERS[0] || !link.hits(Fault::SlowNameServer) {
                    let _ = socket.send_to(&answer(&query[..length]), client);
                }
            }
        });
    }
    Ok(())
}

/// Answers a query that has one question and nothing else (RFC 1035, section 4.1).
fn answer(query: &[u8]) -> Vec<u8> {
    let mut response = query.to_vec();
    // Set the flags of a recursive server's response, without an error.
    response[2..4].copy_from_slice(&[0x81, 0x80]);
    if query.ends_with(&ADDRESS) {
        // Set the number of answers to 1. The answer points to the question's name, at offset 12.
        response[7] = 1;
        let same_name = [0xc0, 12];
        let ttl = [0; 4];
        let length = [0, 4];
        response.extend([&same_name[..], &ADDRESS, &ttl, &length, &REMOTE.octets()].concat());
    }
    response
}
