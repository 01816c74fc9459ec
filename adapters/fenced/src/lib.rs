#![doc = include_str!("../README.md")]
#![no_std]

extern crate alloc;

mod action;
mod commits;
mod ending;
mod machine;
mod nesting;
mod queue;
mod request;

pub use tenure_dialects::fenced::{Claim, Isolation, READER, Server, Stage};

pub use self::{
    action::{Action, Answer, Query},
    commits::{CommitCount, CommitCounter},
    ending::{Ending, Outcome},
    machine::{Machine, Situation},
    nesting::Block,
    queue::Queue,
    request::{Holder, LeaseState, Request},
};
