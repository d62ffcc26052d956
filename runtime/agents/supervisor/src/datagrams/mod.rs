//! The sockets of an agent with `--multicast`, and the triggers that they make.

pub(crate) mod multicast;
pub(crate) mod udp;
