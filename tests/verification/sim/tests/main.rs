//! The tests of the simulator, in one binary.

mod configuration;
mod crowd;
mod negative;
mod periods;
mod records;
mod seeds;
mod shrinking;
