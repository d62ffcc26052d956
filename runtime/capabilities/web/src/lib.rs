//! The control API over the network: `synod up --web`. It is closed unless that is asked for.
//!
//! A request passes, in this order: the `Host` that it names and the page that it is from (`guard`), its token
//! (`tokens`), and what the token's role lets it do (`permissions`). Then the node answers as on its own socket. A page
//! has one WebSocket for all that it follows (`socket`). The console is such a page (`console`), and the node's user may add
//! others (`files`).

mod certificate;
mod console;
mod contact;
mod crowd;
mod ending;
mod files;
mod guard;
mod holder;
mod jwt;
mod jwt_keys;
mod jwt_public_keys;
mod jwt_signature;
mod listener;
mod part;
mod permissions;
mod probes;
mod routes;
mod settings;
mod shared_tokens;
mod socket;
mod token;
mod tokens;
mod undelivered;
mod verbs;

pub use part::CAPABILITY;
