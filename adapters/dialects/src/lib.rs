#![doc = include_str!("../README.md")]
#![no_std]

#[cfg(test)]
extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod azure_blob;
mod compact;
pub mod endpoint;
pub mod etcd;
#[doc(hidden)]
pub mod fenced;
mod http;
mod json;
#[cfg(test)]
mod late_requests;
pub mod mysql;
#[doc(hidden)]
pub mod page;
pub mod places;
pub mod postgres;
pub mod readers;
pub mod record;
pub mod redis;
pub mod sql;
pub mod sqlserver;
pub mod ticket;
pub mod zookeeper;
