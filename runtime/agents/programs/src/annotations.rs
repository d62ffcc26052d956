//! What a claim says of its program beside the predicates: how it reads stored terms, which modules it has loaded,
//! which permissions it needs, what it has clauses for, which schedules it declares, and what it exports and imports.
//!
//! Each is an *annotation*: the declaration of a predicate without facts, which every level of a space can hold. So all members
//! know it from the same command that makes the program the agent's.

use super::choice::engine_in;
use super::needs::Need;
use data_encoding::HEXLOWER;
use std::collections::{BTreeMap, BTreeSet};
use synod_agent_core::agenda::in_flight::Head;
use synod_agent_core::filter::{Filter, HANDLER};
use synod_api::{EngineKind, REBUILD_SUFFIX};
use synod_core::apply::{Agent, State};
use synod_core::command::Declaration;
use synod_core::kb::Indicator;
use synod_core::spellings;
use synod_prolog::frame::Export;
use synod_prolog::reading::{Native, Reading};
use synod_term::Term;
use synod_term::text::{Dialect, read};

const CHARS: &str = "$chars";
/// What the names of the other annotations begin with.
const RULE: &str = "$read_as:";
const MODULE: &str = "$module:";
const SCHEDULE: &str = "$schedule:";
const NEED: &str = "$needs:";
const EXPORT: &str = "$export:";
const IMPORT: &str = "$import:";
/// The most annotations of exports, and of imports. A program with more has none, since a part would pass for all.
const MAX_LINKS: usize = 512;

/// Returns the annotations of a program.
pub(super) fn of<'a>(
    reading: &Reading,
    modules: impl Iterator<Item = &'a String>,
    needs: &[Need],
) -> Vec<Declaration> {
    let chars = (reading.native == Native::SwiChars).then(|| CHARS.to_owned());
    let rules = reading.patterns().map(|it| format!("{RULE}{it}"));
    // A pinned version never changes.
    let modules = modules.filter(|name| !name.contains('@')).map(|name| format!("{MODULE}{name}"));
    let annotation =
        |name: String| Declaration { predicate: Indicator::new(&name, 0), keys: Vec::new() };
    let spelled = (reading.native != Native::Scryer).then(spellings::declaration);
    let needs = needs.iter().map(|it| format!("{NEED}{it}"));
    let named = chars.into_iter().chain(rules).chain(modules).chain(needs);
    spelled.into_iter().chain(named.map(annotation)).collect()
}

/// Returns the annotations of a program's handlers and declared schedules. Their names end with the encoded terms, in
/// hexadecimal.
pub(super) fn of_work(handlers: &[Head], schedules: &[Vec<u8>]) -> Vec<Declaration> {
    let handlers = handlers.iter().map(|it| (HANDLER, it.encoded()));
    let all = handlers.chain(schedules.iter().map(|it| (SCHEDULE, it.as_slice())));
    let annotation = |(kind, term): (&str, &[u8])| {
        let name = format!("{kind}{}", HEXLOWER.encode(term));
        Declaration { predicate: Indicator::new(&name, 0), keys: Vec::new() }
    };
    all.map(annotation).collect()
}

/// Returns the annotations of a program's exports, and of what it has got by importing all exports of other agents.
pub(super) fn of_links(
    exports: &[Export],
    imports: &BTreeMap<String, Vec<String>>,
) -> Vec<Declaration> {
    let exports = exports.iter().map(|it| format!("{EXPORT}{}", it.predicate));
    let imports =
        imports.iter().flat_map(|(of, all)| all.iter().map(move |it| format!("{IMPORT}{of}:{it}")));
    let kinds: [BTreeSet<String>; 2] = [exports.collect(), imports.collect()];
    let annotation =
        |name: &String| Declaration { predicate: Indicator::new(name, 0), keys: Vec::new() };
    kinds.iter().filter(|it| it.len() <= MAX_LINKS).flatten().map(annotation).collect()
}

/// Returns what an agent exports by its last claim, each as `name/arity`. A claim of version 0.3.0 does not say.
pub fn exports_of(state: &State, agent: &str) -> Option<Vec<String>> {
    last_annotations(state, agent, None, EXPORT)
}

/// Returns what an agent has got by importing all exports of a callee, if its last claim is of this program, or of any.
pub fn imports_of(
    state: &State,
    agent: &str,
    program: Option<[u8; 32]>,
    callee: &str,
) -> Option<Vec<String>> {
    last_annotations(state, agent, program, &format!("{IMPORT}{callee}:"))
}

/// Returns what a past run of an agent gets by importing all exports, for each callee: what the agent had imported at the
/// time, or else what the callee exported.
pub fn importable(state: &State, agent: &str) -> BTreeMap<String, Vec<String>> {
    let imported = last_annotations(state, agent, None, IMPORT).unwrap_or_default();
    let claimed = state.agents().keys().filter_map(|it| it.split('@').next());
    let callees = claimed.chain(imported.iter().filter_map(|it| it.split(':').next()));
    let of = |it| imports_of(state, agent, None, it).or_else(|| exports_of(state, it));
    callees.filter_map(|it| Some((it.to_owned(), of(it)?))).collect()
}

/// Returns such predicates as a list of `Name/Arity`.
pub fn indicator_list(predicates: &[String]) -> Term {
    let indicator = |text: &String| {
        let (name, arity) = text.rsplit_once('/')?;
        Some(Term::structure("/", [Term::atom(name), Term::Integer(arity.parse().ok()?)]))
    };
    Term::list(predicates.iter().filter_map(indicator).collect())
}

/// Returns what follows a prefix in the annotations of the last claim of an agent, or of any of its instances.
fn last_annotations(
    state: &State,
    agent: &str,
    program: Option<[u8; 32]>,
    prefix: &str,
) -> Option<Vec<String>> {
    let claims = state
        .agents()
        .iter()
        .filter(|(name, _)| *name == agent || name.split('@').next() == Some(agent));
    let claims = claims.filter(|(_, it)| program.is_none_or(|hash| hash == it.program));
    let (name, last) = claims.max_by_key(|(_, it)| it.epoch)?;
    let annotations = annotated(state, name, last).declared.iter();
    let found: Vec<_> = annotations
        .filter_map(|it| it.predicate.name.strip_prefix(prefix))
        .map(str::to_owned)
        .collect();
    (!found.is_empty()).then_some(found)
}

/// Returns the claim that has the annotations of an agent's program.
fn annotated<'a>(state: &'a State, name: &str, agent: &'a Agent) -> &'a Agent {
    // An exchange gives the agent the program of its rebuild, and both the same epoch. It moves no declarations.
    let rebuild = state.agents().get(&format!("{name}{REBUILD_SUFFIX}"));
    rebuild.filter(|it| it.epoch == agent.epoch).unwrap_or(agent)
}

/// Whether a predicate is the annotation of a handler, a schedule, an export or an import.
pub fn is_annotation_of_work(of: &Indicator) -> bool {
    of.arity == 0 && [HANDLER, SCHEDULE, EXPORT, IMPORT].iter().any(|it| of.name.starts_with(it))
}

fn term_in(annotation: &Indicator, kind: &str) -> Option<Vec<u8>> {
    HEXLOWER.decode(annotation.name.strip_prefix(kind)?.as_bytes()).ok()
}

/// Returns the heads of the clauses that an agent's program has. A claim of version 0.3.0 has none.
pub fn handlers_of(agent: &Agent) -> Vec<Head> {
    agent.declared.iter().filter_map(|it| Head::read(&term_in(&it.predicate, HANDLER)?)).collect()
}

/// Returns the heads of all clauses that a claim declares, those for datagrams included.
pub fn all_heads(declared: &[Declaration]) -> Vec<Head> {
    let handlers = declared.iter().filter_map(|it| term_in(&it.predicate, HANDLER));
    handlers.chain(Filter::datagram_heads(declared)).filter_map(|it| Head::read(&it)).collect()
}

/// Returns which events an agent or instance takes, by its last claim.
pub fn filter_of(state: &State, name: &str) -> Filter {
    let claim = state.agents().get(name).map(|it| annotated(state, name, it));
    claim.map(|it| Filter::of_claim(name, &it.declared)).unwrap_or_default()
}

/// Returns the encoded declaration of a schedule, if a predicate is the annotation of one.
pub fn schedule_in(annotation: &Indicator) -> Option<Vec<u8>> {
    term_in(annotation, SCHEDULE)
}

/// Whether a declared predicate is an annotation.
pub fn is_annotation(of: &Indicator) -> bool {
    let is_named =
        &*of.name == CHARS || [RULE, MODULE, NEED].iter().any(|it| of.name.starts_with(it));
    is_named && of.arity == 0 || is_annotation_of_work(of) || *of == *spellings::MARK
}

/// Returns what an engine makes of text.
pub fn native(engine: EngineKind, has_chars: bool) -> Native {
    match engine {
        EngineKind::Scryer => Native::Scryer,
        EngineKind::Swi if has_chars => Native::SwiChars,
        EngineKind::Swi => Native::Swi,
    }
}

/// Returns how the program of an agent reads stored terms.
pub fn reading_of(state: &State, name: &str, agent: &Agent) -> Reading {
    let annotated = annotated(state, name, agent);
    let names = || annotated.declared.iter().map(|it| &*it.predicate.name);
    let patterns = names().filter_map(|it| read(it.strip_prefix(RULE)?, Dialect::Scryer).ok());
    Reading::new(native(engine_in(&agent.program), names().any(|it| it == CHARS)), patterns)
}

/// Whether the program of an agent loads the newest version of a module, itself or through other modules.
pub fn loads(agent: &Agent, module: &str) -> bool {
    agent.declared.iter().any(|it| it.predicate.name.strip_prefix(MODULE) == Some(module))
}

/// Returns the permissions that an agent needs, by its last claim.
pub fn needs_of(agent: &Agent) -> Vec<Need> {
    agent.declared.iter().filter_map(|it| Need::of(it.predicate.name.strip_prefix(NEED)?)).collect()
}
