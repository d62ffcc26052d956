//! The senders of webhooks that an export is open to.

use synod_http::webhook::Scheme;
use synod_prolog::frame::Export;
use synod_term::Term;
use synod_term::text::{Dialect, read};

/// `webhook(Scheme, Secret)` in an option `to/1`.
#[derive(Clone, Debug)]
pub struct Sender {
    /// How its deliveries are signed.
    pub scheme: Scheme,
    /// The name of the secret.
    pub secret: String,
}

/// Returns the senders among those who may call an export.
pub fn senders(to: &[String]) -> impl Iterator<Item = Sender> {
    to.iter().filter(|it| it.starts_with("webhook(")).filter_map(|text| {
        let Term::Compound(_, args) = read(text, Dialect::Scryer).ok()? else { return None };
        let [Term::Atom(scheme), Term::Atom(secret)] = &args[..] else { return None };
        let scheme = Scheme::ALL.into_iter().find(|it| it.name() == &**scheme)?;
        Some(Sender { scheme, secret: secret.to_string() })
    })
}

/// Returns the names of the secrets that the webhooks of a program need.
pub fn secrets_of(exports: &[Export]) -> impl Iterator<Item = String> {
    exports.iter().flat_map(|it| senders(&it.to)).map(|it| it.secret)
}
