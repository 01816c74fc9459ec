mod admin;
mod forming;
mod leaders;
mod node;
mod self_check;
mod store;

pub use store::Redlock;
