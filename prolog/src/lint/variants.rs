//! Texts that a check gives an engine in place of the program's own, where these would not tell enough.

use super::goals::{Clause, Use};
use super::outline::{clauses, compound, indicator, tails, tokens};
use super::program::{Declared, Finding, Program, Source};
use std::collections::BTreeSet;
use synod_term::Term;

/// Blanks the directives that run the program. Everything else keeps its line and column.
pub fn without_scripts(files: &[(String, String)]) -> Vec<(String, String)> {
    const RUNNERS: [&str; 4] = ["initialization", "halt", "::", "http_request"];
    let (sources, declared) = (Source::all(files), Declared::default());
    let program = Program::new(&sources, &declared);
    let mut changed = files.to_vec();
    // From the end, since a blank may have fewer bytes than the character that it replaces.
    for rule in program.rules.iter().rev() {
        let runs = rule.clause.body.iter().any(|it| RUNNERS.contains(&it.text))
            || rule.goals.iter().any(|it| it.how == Use::Calls && program.is_own(it.key()));
        if runs
            && rule.clause.directive().is_some()
            && let [first, .., last] = rule.clause.tokens
            && let Some((_, text)) = changed.iter_mut().find(|it| it.0 == rule.source.path)
            && let Some(full_stop) = last.end_of_next(text)
        {
            let directive = first.at..full_stop;
            let blank = |c| if c == '\n' { c } else { ' ' };
            let blanks: String = text[directive.clone()].chars().map(blank).collect();
            text.replace_range(directive, &blanks);
        }
    }
    changed
}

/// Appends a plain call for each call that a loader may overlook, as in a lambda or an activity, unless the program has the
/// predicate. Returns the line of each new call with the place of the original one.
pub fn add_probes(files: &mut [(String, String)], declared: &Declared) -> Vec<(u32, Finding)> {
    let sources = Source::all(files);
    let program = Program::new(&sources, declared);
    let hidden = program.goals().filter(|(_, it)| {
        let is_request = it.context.is_activity && it.key() == ("http", 2);
        it.context.is_hidden && it.how == Use::Calls && !is_request && !program.is_own(it.key())
    });
    let calls = hidden.filter_map(|(rule, goal)| {
        let call = match goal.key() {
            (name, 0) => format!("'{name}'"),
            (name, arity) => format!("'{name}'({})", vec!["_"; arity].join(",")),
        };
        rule.source.warn(goal.at, call)
    });
    let calls: Vec<_> = calls.collect();
    let probes = calls.into_iter().enumerate().filter_map(|(n, call)| {
        let (_, text) = files.iter_mut().find(|it| it.0 == call.file)?;
        text.push_str(&format!("\n'synod probe {n}' :- {}.\n", call.text));
        Some((text.lines().count() as u32, call))
    });
    probes.collect()
}

/// Returns the text of a module in place of `net(name)`, with the predicates that the files import from it by name.
pub fn stand_in(name: &str, files: &[(String, String)]) -> String {
    let mut imported = BTreeSet::new();
    for (_, text) in files {
        for clause in clauses(&tokens(text)).map(Clause::of) {
            if let Some(("use_module", arguments)) = compound(clause.body)
                && let [[net, _, module, ..], list] = &arguments[..]
                && net.text == "net"
                && module.name().and_then(|it| it.split('@').next()) == Some(name)
            {
                imported.extend(
                    tails(list).filter_map(indicator).map(|(it, n)| format!("('{it}')/{n}")),
                );
            }
        }
    }
    let dynamic = Vec::from_iter(imported.iter().map(|it| format!(":- dynamic({it}).\n"))).concat();
    format!(
        ":- module({}, [{}]).\n{dynamic}",
        Term::atom(name),
        Vec::from_iter(imported).join(", ")
    )
}
