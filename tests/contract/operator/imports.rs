//! An operator replaces and updates a price list in the shop's space.

use super::round::{Outcome, Round};
use super::shop::SHOP;
use super::violation::{Checked, Rule, eventually};

/// The list is too large for one transaction, so its exchange restarts all engines under the load.
pub(super) fn import(round: &mut Round<'_>) -> Checked<Outcome> {
    let (lot, note) = (round.clients.next_serial(), "x".repeat(10_000));
    let rest: String = (1..120).map(|id| format!("price({id},{lot},{note}).\n")).collect();
    let (old, new) = (format!("{rest}price(0,{lot},old).\n"), format!("price(0,{lot},new).\n"));
    let steps = [(&["--replace"][..], &old, &old), (&["--update", "--by=1"], &new, &(rest + &new))];
    let (n, reader) = (0, 1);
    for (flags, text, expected) in steps {
        let path = round.replicas.files.program("prices.pl", text);
        let args = [&["import", &path, "--space", SHOP], flags].concat();
        if round.command(n, &args)? == Outcome::Refused {
            return Ok(Outcome::Refused);
        }
        eventually(|| {
            let ran = round.replicas.synod(reader, &["facts", "price/3", "--space", SHOP]);
            Rule::HonestCommands.demand(ran.stdout == *expected, || {
                format!("after {flags:?}, r{reader} has other prices than the file: {}", ran.stderr)
            })
        })?;
    }
    Ok(Outcome::Done)
}
