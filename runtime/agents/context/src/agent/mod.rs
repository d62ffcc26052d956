//! The parts of one agent that its task shares with others: its status, its queues and its sockets.

pub mod conversations;
pub mod echoes;
pub mod exports;
pub mod mailbox;
pub mod meter;
pub mod missed;
pub mod modules;
pub mod multicast_group;
pub mod partitions;
pub mod request;
pub mod status;
pub mod webhooks;
