//! The parts of one agent that its task shares with others: its status, its queues and its sockets.

pub(crate) mod conversations;
pub(crate) mod echoes;
pub(crate) mod exports;
pub(crate) mod mailbox;
pub(crate) mod meter;
pub(crate) mod missed;
pub(crate) mod modules;
pub(crate) mod outside_calls;
pub(crate) mod partitions;
pub(crate) mod request;
pub(crate) mod status;
pub(crate) mod udp_group;
pub(crate) mod webhooks;
