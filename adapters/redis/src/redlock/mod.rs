mod admin;
mod forming;
mod leaders;
mod node;
mod store;

pub use store::Redlock;
