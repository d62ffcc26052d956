//! The exports that a program declares. A mistake in one must fail the load, and not a later call. So each is checked
//! when it is declared, and their results once all are known. The caller has [`DeclaredExports::check_results`] run
//! before it takes the list for the node.

use super::export_results::{check, offset_in};
use super::problems::Problems;
use crate::engine::exports::{Exports, comment_of};
use crate::frame::{Export, Start};
use crate::lint::places::line_and_column;
use crate::terms::arguments::{chars, items};
use crate::terms::errors::Ball;
use std::sync::Arc;
use synod_json::Signature;
use synod_term::Term;

/// The predicates that can be called from elsewhere, if there is such a restriction.
#[derive(Debug, Default)]
pub(super) struct DeclaredExports {
    all: Vec<Export>,
}

impl DeclaredExports {
    /// Declares an export. `head` is its signature, or `[]`.
    pub(super) fn declare(
        &mut self,
        access: &mut Exports,
        name: String,
        arity: u32,
        to: &Term,
        limits: &Term,
        head: &Term,
    ) -> Result<(), Ball> {
        let bare = Term::atom(&*name);
        let is_typed = *head != Term::EMPTY;
        // Without arguments there are no types to declare.
        let head = if is_typed { head } else { &bare };
        let signature = match is_typed {
            true => Some(Signature::of(head)?),
            false => Signature::of(head).ok().filter(|_| arity == 0 && name != "true"),
        };
        let wrong = |why: &str| {
            Term::structure(
                "error",
                [
                    Term::structure("domain_error", [Term::atom("typed_export"), bare.clone()]),
                    Term::atom(why),
                ],
            )
        };
        let has_webhook = items(to).iter().any(|it| it.predicate() == Some(("webhook", 2)));
        match &signature {
            Some(new) if access.signatures.iter().any(|it| it.name == name && **it != *new) => {
                return Err(wrong(
                    "a route can have only one signature: rename the other predicate",
                ));
            }
            None if items(to).contains(&Term::atom("users")) => {
                return Err(wrong(
                    "users can call only typed exports, such as add(+title:string, -id:integer)",
                ));
            }
            None if has_webhook => {
                return Err(wrong(
                    "a webhook needs a signature with the fields of its body, such as paid(+type:atom, +data:json)",
                ));
            }
            _ if has_webhook && !items(limits).contains(&Term::atom("writes")) => {
                return Err(wrong("a webhook is a transaction: add the option writes"));
            }
            _ => {}
        }
        let options = items(limits);
        let mut results = options.iter().filter(|it| it.predicate() == Some(("result", 1)));
        let result = results.next().and_then(|it| it.parts().next()).map(chars);
        if results.next().is_some() {
            return Err(wrong("an export can have only one result"));
        }
        self.all.push(Export {
            predicate: format!("{name}/{arity}"),
            about: String::new(),
            to: items(to).iter().map(Term::to_string).collect(),
            writes: items(limits).contains(&Term::atom("writes")),
            signature: signature.as_ref().and_then(|_| head.encode().ok()),
            result,
        });
        access.signatures.extend(signature.map(Arc::new));
        access.add(name, arity, to, limits);
        Ok(())
    }

    /// Reports what is wrong with the option `result(Name)` of any export.
    pub(super) fn check_results(&self, start: &Start, access: &Exports, problems: &mut Problems) {
        for export in &self.all {
            let Some(name) = &export.result else { continue };
            let Err(why) = check(&self.all, &access.signatures, &export.predicate, name) else {
                continue;
            };
            let option = format!("result({name})");
            let find = |text: &str| Some(line_and_column(text, offset_in(text, export, &option)?));
            problems.add_error_at(
                &start.program,
                format!("{option} of {}: {why}", export.predicate),
                find,
            );
        }
    }

    /// Returns each as `name/arity`.
    pub(super) fn predicates(&self) -> Vec<&str> {
        self.all.iter().map(|it| &*it.predicate).collect()
    }

    /// Takes them, each with its comment in the program's text.
    pub(super) fn take(&mut self, text: &str) -> Vec<Export> {
        let mut exports = std::mem::take(&mut self.all);
        for export in &mut exports {
            let name = export.predicate.rsplit_once('/').map_or("", |(name, _)| name);
            export.about = comment_of(text, name);
        }
        exports
    }
}
