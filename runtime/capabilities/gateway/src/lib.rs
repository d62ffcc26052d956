//! libp2p for pages, by the protocol of libp2p-websocket: `synod gateway`, and `synod up --web --gateway`.
//!
//! A page opens a WebSocket (`routes`) and speaks one of three dialects (`wire`). It gets a libp2p host of its own
//! (`pages`), whose listeners and streams its `session` keeps. Each stream has a task (`stream`), and all write to the page
//! through one bounded queue (`outbox`).

mod chat;
mod options;
mod outbox;
mod pages;
mod part;
mod routes;
mod server;
mod session;
mod socket;
mod stream;
mod wire;

pub use part::CAPABILITY;
pub use wire::HELLO;
