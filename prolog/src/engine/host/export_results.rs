//! Checks the option `result(Name)` of exports, once all exports are declared.

use crate::frame::Export;
use std::sync::Arc;
use synod_json::Signature;

/// Finds an option in the directive that declares an export. Several exports may have the same result.
pub(super) fn offset_in(text: &str, export: &Export, option: &str) -> Option<usize> {
    let (name, _) = export.predicate.rsplit_once('/')?;
    text.match_indices(option).map(|(at, _)| at).find(|at| {
        let declared = text[..*at].rsplit("exported(").next().unwrap_or_default();
        declared.split(|c: char| !c.is_alphanumeric() && c != '_').any(|word| word == name)
    })
}

pub(super) fn check(
    exports: &[Export],
    signatures: &[Arc<Signature>],
    predicate: &str,
    name: &str,
) -> Result<(), String> {
    let predicate_of = |it: &Signature| format!("{}/{}", it.name, it.fields.len());
    let call = signatures.iter().find(|it| predicate_of(it) == predicate);
    let call = call.ok_or("only a typed export can have a result: give it a signature")?;
    let result = signatures.iter().find(|it| it.name == name).ok_or_else(|| {
        format!("there is no typed export {name}: declare one, such as {name}(+id:integer, -value:string)")
    })?;
    // The declarations of one predicate add up.
    let [calls, reads] = [call, result].map(|signature| {
        let predicate = predicate_of(signature);
        exports.iter().filter(|it| it.predicate == predicate).collect::<Vec<_>>()
    });
    if !calls.iter().any(|it| it.writes) {
        return Err(
            "add the option writes; callers can wait for a read without result/1".to_owned()
        );
    }
    if reads.iter().any(|it| it.writes) {
        return Err(format!("{name} writes: name an export that only reads"));
    }
    if calls.iter().flat_map(|it| &it.result).any(|other| other != name) {
        return Err("an export can have only one result".to_owned());
    }
    let admits = |all: &[&Export], who: &str| {
        all.iter().flat_map(|it| &it.to).any(|to| to == who || (to == "anyone" && who == "members"))
    };
    match ["users", "members"].iter().find(|who| admits(&calls, who) && !admits(&reads, who)) {
        Some(who) => Err(format!("{who} could not read the result: add to({who}) to {name}")),
        None => call.check_result(result),
    }
}
