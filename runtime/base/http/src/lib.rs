//! The HTTP requests that a node makes for its agents.
//!
//! A [`Request`] is read from terms, without I/O. A [`Client`] sends it as far as an agent's [`Grants`] allow, and
//! returns an [`Answer`] or a [`Failure`], neither of which contains a secret of the request. [`webhook`] verifies the
//! requests that come the other way.

mod answer;
mod arguments;
mod client;
mod coding;
mod document;
mod failure;
mod grants;
mod names;
mod proxy;
mod request;
mod secrets;
mod trust;
mod tunnel;
pub mod webhook;

pub use answer::{Answer, MAX_RESPONSE_BYTES};
pub use client::Client;
pub use document::{get_document, is_protected_url};
pub use failure::Failure;
pub use grants::{Grants, check_host, covers};
pub use proxy::{Proxies, Proxy};
pub use request::Request;
pub use reqwest::Url;
pub use secrets::{check_secret, read_secret};
pub use trust::tls;
