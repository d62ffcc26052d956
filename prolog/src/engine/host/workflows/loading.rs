//! Takes the declarations and the clauses of a program with workflows.

use super::layout::Slots;
use crate::engine::host::{Host, Reply, role, versions};
use crate::engine::request::WorkflowRequest as R;
use crate::engine::run::Phase;
use crate::frame::Role;
use crate::lint::places::directive_place;
use crate::terms::arguments::{arity_of, chars, indicators, is_true, take};
use crate::terms::errors::Ball;
use crate::workflow::{Clause, Predicate, Source, facts_of};
use synod_core::kb::Indicator;
use synod_term::Term;

pub(super) fn load_workflows(host: &mut Host, request: R<'_>) -> Result<Reply, Ball> {
    if matches!(request, R::Declare(..)) && host.run.phase == Phase::Loading {
        host.workflows.source.get_or_insert_default();
    }
    let Some(source) = &mut host.workflows.source else {
        return if matches!(request, R::IsDeclared) { Ok(false.into()) } else { Err(undeclared()) };
    };
    let listed = |predicate: &mut Term| Term::List(vec![take(predicate)]);
    match request {
        R::IsDeclared => return Ok(true.into()),
        R::Module => return Ok(Reply::Term(Term::atom(&*source.main))),
        R::Declare(module, predicates) => {
            source.main = chars(module);
            source.declared.extend(indicators(predicates));
        }
        R::Rule(module, head, body, file, line) => {
            let (file, line) = (chars(file), arity_of(line)?);
            let clause = Clause { head: head.clone(), body: take(body), file, line };
            if let Some(key) = head.predicate().filter(|it| it.0 != ":") {
                source.define(&chars(module), key).clauses.push(clause);
            }
        }
        R::Defined(module, predicate) => define(source, module, &listed(predicate), |_| {}),
        R::Opaque(module, predicate) => {
            define(source, module, &listed(predicate), |it| it.is_opaque = true)
        }
        R::Exports(module, predicates) => {
            define(source, module, predicates, |it| it.is_exported = true)
        }
        R::Meta(modes) => source.modes.push(take(modes)),
        R::Compile(module, is_test) => {
            let is_in_place = is_true(is_test) || source.main == chars(module);
            let source = std::mem::take(source);
            compile_workflows(host, source, is_in_place);
            declare_workflow_facts(host)?;
        }
        _ => return Err(undeclared()),
    }
    Ok(Reply::Done)
}

/// Notes that a module has the predicates of a list, and something more about each.
fn define(source: &mut Source, module: &Term, list: &Term, note: impl Fn(&mut Predicate)) {
    for (name, arity) in indicators(list) {
        note(source.define(&chars(module), (&name, arity as usize)));
    }
}

fn compile_workflows(host: &mut Host, mut source: Source, is_in_place: bool) {
    let main = source.main.clone();
    for of in host.facts.replica.predicates() {
        source.define(&main, (&of.name, of.arity as usize)).is_replicated = true;
    }
    // The search for discarded choices has to see each call of facts.
    if matches!(host.start.role, Role::Agent { .. }) {
        host.facts.allow_copies(false);
    }
    source.analyse();
    let missing = source.declared.iter().filter(|(name, n)| !source.has((name, *n as usize)));
    let mut texts: Vec<_> =
        missing.map(|(name, n)| format!("the workflow {name}/{n} has no clauses")).collect();
    if !is_in_place || matches!(host.start.role, Role::Check) {
        texts.push("declare workflows in the main file of the program that runs them".into());
    }
    if host.program.is_each() {
        texts
            .push("workflows cannot be combined with agent(each): use agent(partitions(N))".into());
    }
    for text in texts {
        host.problems.add_error_at(&host.start.program, text, |it| directive_place(it, "workflow"));
    }
    let exports = host.exports.predicates();
    for (problem, culprit) in source.problems(&exports) {
        host.problems.add_about(problem, Some(culprit));
    }
    host.workflows.compiled = Some(source.compile(|file| host.problems.texts().text(file)));
}

/// Each agent has predicates of its own, so that a rebuild can replace them.
fn declare_workflow_facts(host: &mut Host) -> Result<(), Ball> {
    let prefix = host.start.alias.as_ref().map_or("", |it| &it.prefix);
    let subjects = host.program.subjects().iter().map(|it| {
        let name = it.name.strip_prefix(prefix).unwrap_or(&it.name);
        (Indicator::new(name, it.arity), it.keys.clone())
    });
    host.workflows.slots = Slots::new(facts_of(role::agent(&host.start)), subjects.collect());
    for (arity, keys) in [(3, vec![]), (4, vec![3])] {
        let of = host.workflows.slots.predicate(arity);
        host.facts.replica.declare(of.clone(), keys);
        if host.workflows.slots.has_subjects() {
            host.program.declare_subjects(
                &host.facts,
                &Term::atom("fact"),
                of,
                &Term::List(vec![Term::Integer(2)]),
            )?;
        }
    }
    // SWI-Prolog fetches all facts after this.
    if host.start.swi.is_some() {
        Ok(())
    } else {
        versions::fetch_facts(&host.start, &mut host.facts, &mut host.link)
    }
}

fn undeclared() -> Ball {
    let why = "workflows need a loaded program that declares them, as in `:- workflow(trip/2).`";
    let formal = Term::structure("existence_error", ["declaration", "workflow"].map(Term::atom));
    Term::structure("error", [formal, Term::atom(why)])
}
