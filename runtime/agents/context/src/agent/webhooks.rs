//! The senders of webhooks that an export is open to.

use synod_http::webhook::Scheme;
use synod_prolog::frame::Export;
use synod_term::Term;
use synod_term::text::{Dialect, read};

/// `webhook(Scheme, Secret)` in an option `to/1`.
#[derive(Clone, Debug, PartialEq, Eq)]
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

/// Says what to do if two exports take the same deliveries. What one scheme has signed is no valid delivery of another.
pub fn shared_secret(exports: &[Export]) -> Option<String> {
    let all: Vec<(&String, Sender)> =
        exports.iter().flat_map(|it| senders(&it.to).map(move |by| (&it.predicate, by))).collect();
    all.iter().find_map(|(export, sender)| {
        let (other, _) = all.iter().find(|it| it.0 != *export && it.1 == *sender)?;
        Some(format!(
            "{export} and {other} share the webhook secret {}, so a delivery for one could be replayed at the other: \
             give each export its own secret, or take both kinds of events in one export",
            sender.secret
        ))
    })
}
