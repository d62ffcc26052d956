//! What the host knows of the mail that the running transaction has left.

use super::{digest, has_current_workflows};
use crate::activity::cause_of;
use crate::engine::host::{Host, Reply, cause};
use crate::engine::request::WorkflowRequest as R;
use crate::frame::Position;
use crate::terms::arguments::{encoded, take, unknown};
use crate::terms::errors::Ball;
use synod_term::Term;

pub(super) fn use_memo(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    match request {
        R::Stamp(key) => stamp(host, key).map(Reply::Term),
        R::Recall(key, kind) => {
            Ok(Reply::Term(Term::List(host.run.memo.get(&memo_key(key, kind)?).to_vec())))
        }
        R::Remember(key, kind, term) => {
            host.run.memo.add(memo_key(key, kind)?, take(term));
            Ok(Reply::Done)
        }
        _ => Err(unknown(request.name())),
    }
}

/// Returns what tells a piece of mail from all others of its workflow. It follows from the cause, so a restored space and a
/// rebuild give the same piece the same stamp.
fn stamp(host: &mut Host, key: &Term) -> Result<Term, Ball> {
    if !has_current_workflows(&host.batch) {
        return Ok(Term::atom("none"));
    }
    if host.run.recorded.is_some() {
        return Ok(Term::Integer(0));
    }
    let (at, counted) = (cause::position(host)?, memo_key(key, &Term::atom("stamp"))?);
    // Of a past call, only the time is what it was.
    let at = if host.batch.is_past_call() { Position::new(0, 0, at.time) } else { at };
    let number = Term::integer(host.run.memo.get(&counted).len());
    host.run.memo.add(counted, Term::EMPTY);
    Ok(Term::Integer(digest(&Term::List(vec![cause_of(&at), number]))?.max(1)))
}

fn memo_key(key: &Term, kind: &Term) -> Result<Vec<u8>, Ball> {
    Ok(encoded(&Term::structure("-", [key.clone().normalized(), kind.clone()]))?.to_vec())
}
