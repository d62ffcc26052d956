//! What becomes of an argument that the host interprets, if it is from a machine that tells spellings apart.

use synod_term::Term;

pub(super) fn normal(term: &mut Term) {
    term.normalize();
}

/// JSON may have dicts.
pub(super) fn json_value(json: &mut Term) {
    *json = synod_json::from_dicts(json);
}

/// So may the options of an HTTP request.
pub(super) fn json_bodies(options: &mut Term) {
    let bodies = options.parts_mut().filter(|it| it.functor() == Some(("json", 1)));
    bodies.flat_map(Term::parts_mut).for_each(json_value);
}

/// The work of an activity may be such a request.
pub(super) fn work_of_activity(work: &mut Term) {
    if let Term::Compound(name, arguments) = work
        && let ("http", [_, options, ..]) = (&**name, &mut arguments[..])
    {
        json_bodies(options);
    }
}
