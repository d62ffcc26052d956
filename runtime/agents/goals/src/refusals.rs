//! Exceptions that are a routine "no" to the caller: those of `refuse/1`, and of the constraints of columns.

use serde_json::{Value, json};
use synod_api::{Code, ErrorBody, Reason, error};
use synod_engine_client::goal::frames::{argument, reason_of};
use synod_term::Term;

/// Returns the error of a goal that has thrown. A refusal keeps the code `threw`, which released clients know it by.
pub(crate) fn of_goal(text: String, thrown: Option<&[u8]>) -> ErrorBody {
    let ball = thrown.and_then(|it| Term::decode_spelled(it).ok());
    let Some(why) = ball.as_ref().and_then(reason_in) else {
        let unexported = ball.as_ref().is_some_and(is_unexported).then_some(Reason::NotExported);
        return error(Code::Threw, text).because(thrown.and_then(reason_of).or(unexported));
    };
    let data =
        json!({"status": "refused", "text": why.to_string(), "value": synod_api::json::of(why)});
    ErrorBody {
        data: Some(Box::new(data)),
        ..error(Code::Threw, text).because(Some(Reason::Refused))
    }
}

/// Returns the error of a typed call that has called `refuse/1`.
pub(crate) fn of_call(ball: &Term) -> Option<ErrorBody> {
    let why = reason_in(ball)?;
    let message: String = why.as_text().map_or_else(|| why.to_string(), Into::into);
    Some(ErrorBody { data: json_of(why).map(Box::new), ..error(Code::Refused, message) })
}

/// Returns the error of a typed call that has broken `unique` or `references`. It names the columns, but not their values,
/// which may be those of another user.
pub(crate) fn of_constraint(ball: &Term) -> Option<ErrorBody> {
    let constraint = inside(inside(ball, ("error", 2))?, ("invariant_violated", 1))?;
    let fact = argument(constraint, 0)?;
    let Term::Compound(relation, pairs) = fact else { return None };
    let columns = pairs.iter().map(|pair| Some(inside(pair, ("=", 2))?.predicate()?.0));
    let columns: Vec<&str> = columns.collect::<Option<_>>()?;
    let named = columns.join(" and ");
    let (name, message) = match constraint.functor()? {
        (name @ "unique", 1) => (name, format!("another {relation} has this {named} already")),
        (name @ "references", 2) => {
            let target = argument(constraint, 1)?.predicate()?.0;
            (name, format!("the {named} of each {relation} must refer to an existing {target}"))
        }
        _ => return None,
    };
    let data = json!({"constraint": name, "relation": &**relation, "columns": columns});
    Some(ErrorBody { data: Some(Box::new(data)), ..error(Code::Refused, message) })
}

/// Whether it is `error(permission_error(call, remote, _), _)`.
fn is_unexported(ball: &Term) -> bool {
    inside(ball, ("error", 2)).is_some_and(|formal| {
        inside(formal, ("permission_error", 3)) == Some(&Term::atom("call"))
            && argument(formal, 1) == Some(&Term::atom("remote"))
    })
}

fn reason_in(ball: &Term) -> Option<&Term> {
    inside(ball, ("refused", 1))
}

/// Returns the first argument of a term that has this functor.
fn inside<'a>(term: &'a Term, functor: (&str, usize)) -> Option<&'a Term> {
    argument(term, 0).filter(|_| term.functor() == Some(functor))
}

/// Returns a reason as JSON, if it is a JSON object or array, or a dict.
fn json_of(reason: &Term) -> Option<Value> {
    let Term::Compound(..) = reason else { return None };
    let text = synod_json::to_text(reason)
        .or_else(|_| synod_json::to_text(&synod_json::from_dicts(reason)));
    serde_json::from_str(&text.ok()?).ok()
}
