//! The messages about the problems of a program, which the check pass and the loader report as terms.

use super::near;
use crate::near::NO_CLAUSES;
use crate::terms::arguments::{arguments, chars, indicators};
use synod_term::{MAX_ARITY, Term};

/// Returns whether a problem is a syntax error.
pub(super) fn is_syntax(what: &Term) -> bool {
    matches!(what, Term::Atom(_)) && message(what).starts_with("syntax error")
}

/// Returns the message about a problem.
pub(super) fn message(what: &Term) -> String {
    let arg = |n: usize| arguments(what).get(n).map(ToString::to_string).unwrap_or_default();
    match what.predicate() {
        Some(("singleton", 1)) => format!("singleton variable {}", unquoted(what)),
        Some(("discontiguous", 1)) => format!(
            "clauses of {} are not together: is a name between them misspelt? If this is \
             intended, add `:- discontiguous({}).`",
            arg(0),
            arg(0)
        ),
        Some(("lost", 1)) => format!(
            "{} is not replicated, so changes to it are lost at a restart. Add `:- \
             replicated({}).` to keep them, or fill the predicate again in on(engine)",
            arg(0),
            arg(0)
        ),
        Some(("runs_later", 1)) => format!(
            "this directive runs after the whole program is loaded, including the clauses of {} \
             below it: move the directive below them if that is intended, or remove it, since a \
             program starts without earlier clauses",
            arg(0)
        ),
        Some(("as_in_swi", 1)) => format!(
            "{} imports library(swi), which switches to SWI-Prolog's dialect: numbers are \
             sorted by value, 4/2 is an integer, and atom_concat/3, write/1 and other built-in \
             predicates behave as in SWI-Prolog. If this is intended, add `:- \
             use_module(library(swi)).`",
            arg(0)
        ),
        Some(("defined_twice", 2)) => {
            let other = arguments(what).get(1).map(chars).unwrap_or_default();
            crate::near::defined_twice(&arg(0), &other)
        }
        Some(("max_arity", 0)) => format!(
            "a compound has at most {MAX_ARITY} arguments (representation_error(max_arity)): use a list"
        ),
        Some(("gives_float", 1)) => format!(
            "4 {operator} 2 is a float here, which matches no integer: add `:- \
             use_module(library(swi)).` to compute as SWI-Prolog does, write A {whole} B for an \
             integer, or write float(A) {operator} B for a float",
            operator = unquoted(what),
            whole = if unquoted(what) == "/" { "//" } else { "^" }
        ),
        Some(("writes_text", 0)) => {
            "this writes text as a list of characters: `:- use_module(library(swi)).` writes it as SWI-Prolog does, \
             and so does ~s in format/2"
                .to_owned()
        }
        Some(("no_input", 1)) => format!(
            "{} finds the end of the input at once, since a program has no terminal: take answers as events \
             (`synod broadcast`) or as arguments of a goal, or read a file",
            arg(0)
        ),
        Some(("parses_codes", 0)) => {
            "text in a grammar rule stands for characters, and matches no codes: use atom_chars/2, or \
             `:- use_module(library(swi)).`"
                .to_owned()
        }
        Some(("empty_part", 0)) => {
            "the empty string is the empty list, so ~w writes an empty part of split_string/4 as []: use ~s for these parts".to_owned()
        }
        Some(("table_modes", 0)) => {
            "tables have no modes such as min: declare `:- table NAME/ARITY.`, with a bound that keeps its answers \
             finite, and choose among them by aggregate_all/3"
                .to_owned()
        }
        Some(("dynamic_table", 1)) => format!(
            "{} is tabled and changed: asserted clauses are not tabled, and those of the file cannot be retracted; \
             table another predicate that calls it",
            arg(0)
        ),
        Some(("takes_text", 1)) => format!(
            "{} can take [a,b] of an event or a fact for the text \"ab\": where items may be \
             single letters, test for a list by (L == [] ; L = [_|_])",
            arg(0)
        ),
        Some(("splits_text", 1)) => format!(
            "{} takes a string for a compound term, since it is a list here: where there may be strings, test for string/1 first",
            arg(0)
        ),
        Some(("list_and_text", 1)) => format!(
            "this clause has {} as a list, and the file also has it as a string: they are one term here, and in heads it \
             counts as text",
            arg(0)
        ),
        Some(("repeats_names", 1)) => crate::near::repeats_names(&arg(0)),
        Some(("maps_case", 0)) => {
            "char_type/2 with upper(_) or lower(_) is true of every character, and converts its \
             case: add `:- use_module(library(swi)).` to make it a test, or import \
             library(charsio) if the conversion is intended"
                .into()
        }
        Some(("not_exported", 3)) => {
            let known = indicators(&arguments(what)[2]);
            let known = known.iter().map(|(name, arity)| format!("{name}/{arity}"));
            let known = known.collect::<Vec<_>>().join(", ");
            format!("{} does not export {}: it exports {known}", arg(0), arg(1))
        }
        Some(("no_exports", 1)) => unquoted(what),
        Some(("exported_twice", 3)) => {
            format!("{} is imported from {}, and not from {}: choose with an import list", arg(0), arg(1), arg(2))
        }
        Some(("missing_export", 1)) => format!("{} {NO_CLAUSES}", arg(0)),
        Some(("foreign", 2)) if arg(1) == "halt/0" => {
            "a published module must not call halt, which would stop every agent that loads it".into()
        }
        Some(("foreign", 2)) => format!(
            "{} belongs to the module {}: a published module can define only its own predicates",
            arg(1),
            arg(0)
        ),
        Some(("replicated_clause", 1)) => {
            format!(
                "{} is replicated: its clauses are facts of the space, and cannot be written in \
                 the program", arg(0))
        }
        Some(("no_library", 1)) if arg(0) == "library(plunit)" => {
            "library(plunit) does not exist: tests are clauses test(Name) :- Goal, for `synod test`"
                .into()
        }
        Some(("no_library", 1)) => format!("{} does not exist", arg(0)),
        Some(("no_module", 1)) => near::no_module(&unquoted(what)),
        Some(("no_file", 1)) => format!("file {} does not exist", arg(0)),
        Some(("encoding", 1)) => unquoted(what),
        Some(("cannot_open", 0)) => "the file cannot be opened".into(),
        Some(("circle", 0)) => {
            "files cannot load each other: drop this import, and call its predicates as Module:Goal".into()
        }
        Some(("no_if", 0)) => "this directive has no matching `:- if(Goal).`".into(),
        Some(("no_endif", 0)) => "this directive has no matching `:- endif.`".into(),
        Some(("no_condition", 1)) => format!(
            "a condition is decided before the program is loaded, and cannot call {}: it can call built-in predicates, \
             current_predicate/1 and exists_source/1",
            arg(0)
        ),
        Some(("variable_clause", 0)) => "a clause is a variable".into(),
        Some(("no_head", 0)) => {
            "the head of a clause must be an atom or a compound, not a number or a variable".into()
        }
        Some(("control_head", 1)) => format!(
            "a clause of {}: does a comma, a semicolon or an arrow stand where a full stop was meant?",
            arg(0)
        ),
        Some(("single_sided", 0)) => {
            "rules with => are not supported, and this is a fact of =>/2: write `Head :- Guard, !, Body`".into()
        }
        Some(("used_handler", 0)) => {
            "clauses of on/1 in this file are never called: put handlers in the program's main \
             file, or in a file that it includes with `:- include(FILE).`"
                .into()
        }
        Some(("exported_fact", 0)) => {
            "this is a fact, not a directive, so it does not restrict any calls: put `:-` before \
             it".into()
        }
        Some(("built_in", 1)) => format!("{} is built in, and cannot be redefined", arg(0)),
        Some(("bad_declaration", 0)) => {
            "a declaration names predicates as Name/Arity, such as foo/2".into()
        }
        Some(("not_evaluable", 1)) => not_evaluable(&arg(0)),
        Some(("not_callable", 1)) => {
            format!("{} cannot be called: a body consists of goals", unquoted(what))
        }
        Some(("bad_exports", 0)) => "the module's export list declares an invalid operator".into(),
        Some(("bad_operator", 0)) => "an invalid operator declaration".into(),
Some(("invariant", 1)) => format!("this invariant cannot be checked: {}", unquoted(what)),
        // The machine writes a directive's name in brackets once it has been an operator.
        Some(("thrown", 1)) => {
            let ball = unquoted(what).replace("(replicated)/", "replicated/");
            format!("the directive threw {}", near::with_remedy(ball))
        }
        Some(("no_directive", 1)) if arg(0).starts_with("begin_tests/") => {
            "there is no plunit: `synod test` runs the clauses of test/1 without begin_tests and end_tests".into()
        }
        Some(("no_directive", 1)) => format!(
            "{} is not a directive: to run a goal after the program is loaded, use `:- \
             initialization(Goal).`",
            arg(0)
        ),
        Some(("without_synod", 1)) => format!(
            "{} is a declaration of library(synod), which is not used here: put \
             `:- use_module(library(synod)).` before it",
            arg(0)
        ),
        Some(("no_goal", 0)) => "there is no goal".into(),
        Some(("incomplete_reduction", 0)) => {
            "syntax error: is a comma, an operator or a full stop missing? An operator that is meant as an atom needs \
             parentheses"
                .into()
        }
        Some((name, 0)) => format!("syntax error: {}", name.replace('_', " ")),
        _ => format!("syntax error: {what}"),
    }
}

fn not_evaluable(indicator: &str) -> String {
    match indicator.strip_suffix("/0") {
        Some(name) => format!("{name} is not a number: a variable begins with a capital letter"),
        None if indicator == "'.'/2" => "a text or a list is not a number".to_owned(),
        None => format!("{indicator} is not an arithmetic function"),
    }
}

/// Returns the text of an argument without quotes.
fn unquoted(what: &Term) -> String {
    arguments(what).first().map(chars).unwrap_or_default()
}
