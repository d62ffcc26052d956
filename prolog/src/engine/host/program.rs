//! What a program declares about itself. Its directives arrive one at a time while it loads, some of them twice, and
//! the node needs all of them at once to claim the agent. So they are checked and kept here, and become one frame at
//! the end. The caller makes that frame only once, since it takes the declarations that the engine itself does not
//! need.

use super::{clock, handlers};
use crate::engine::facts::Facts;
use crate::engine::request::Request as R;
use crate::frame::Loaded;
use crate::frame::{Declaration, Export, FromEngine, Mode, Problem, SourceFile};
use crate::reading::Reading;
use crate::terms::arguments::{
    arity_of, chars, encoded, encoded_within, index, indicator, indicators, is_true, take, unknown,
};
use crate::terms::errors::{self, Ball};
use synod_calendar::When;
use synod_core::kb::Indicator;
use synod_core::migration::{MAX_MIGRATIONS, Migration};
use synod_term::Term;

/// The most schedules that a program declares, and the most bytes of each. The agent's claim carries them.
const MAX_DECLARED_SCHEDULES: usize = 256;
const MAX_DECLARED_BYTES: usize = 1024;

/// The declarations so far.
#[derive(Debug, Default)]
pub(super) struct Program {
    /// Whether each node runs an instance of its own.
    is_each: bool,
    /// The permissions that it declares, each as `KIND:ARGUMENT`.
    needs: Option<Vec<String>>,
    records: bool,
    /// Whether the log gets the inputs of calls, and what runs take from outside.
    records_all: bool,
    /// Whether an event also becomes a letter if its handler only fails.
    letters: bool,
    /// The most events that the program lets be committed together.
    max_batch: Option<usize>,
    /// Whether there may be a clause for datagrams that are events.
    datagrams: bool,
    /// The forms of datagrams that its clauses name.
    datagram_forms: Vec<String>,
    /// The events that the program has clauses for, if these are all.
    events: Option<Vec<String>>,
    /// The heads of its clauses of `on/1`.
    handlers: Vec<Term>,
    /// Its declared schedules, each with its times and its event.
    schedules: Vec<[Term; 2]>,
    /// The predicates that its text asserts or retracts, each as `name/arity`.
    written: Vec<String>,
    outward: Vec<String>,
    /// The facts and events whose arguments name subjects.
    subjects: Vec<Declaration>,
    migrations: Vec<(Migration, Vec<u8>)>,
}

/// What other parts of the host have found out about a program that has loaded.
pub(super) struct LoadResults {
    pub(super) partitions: u32,
    pub(super) key_rule: Vec<u8>,
    pub(super) has_chars: bool,
    pub(super) exports: Vec<Export>,
    pub(super) files: Vec<SourceFile>,
    pub(super) warnings: Vec<Problem>,
    pub(super) output: Vec<u8>,
}

impl Program {
    /// Returns a program without declarations. `letters` if the node also wants dead letters of failed handlers.
    pub(super) fn new(letters: bool) -> Self {
        Self { letters, ..Self::default() }
    }

    /// Takes a request that declares something.
    pub(super) fn declare(&mut self, request: R<'_>) -> Result<(), Ball> {
        match request {
            R::Migration(it) => self.declare_migration(it)?,
            R::DeclareSchedule(when, event) => self.declare_schedule(when, event)?,
            R::Handler(head) => self.handlers.push(take(head)),
            R::Mode(mode) => self.is_each = chars(mode) == "each",
            R::Needs => _ = self.needs.get_or_insert_default(),
            R::Need(kind, argument) => {
                let need = format!("{}:{}", chars(kind), chars(argument));
                self.needs.get_or_insert_default().push(need);
            }
            R::Records(what) if chars(what) == "all" => self.records_all = true,
            R::Records(is_on) => self.records = is_true(is_on),
            R::Letters(of) => self.letters |= chars(of) == "errors",
            R::Batch(max) => self.max_batch = Some(index(max)?),
            R::Datagrams(_) => self.datagrams = true,
            R::DatagramForms(list) => self.datagram_forms = indicator_texts(list),
            R::Events(list) => self.events = Some(indicator_texts(list)),
            R::Written(list) => self.written = indicator_texts(list),
            R::Called(list) => self.outward = outward_among(list),
            _ => return Err(unknown(request.name())),
        }
        Ok(())
    }

    /// Declares the arguments of facts or events that name subjects.
    pub(super) fn declare_subjects(
        &mut self,
        facts: &Facts,
        kind: &Term,
        mut of: Indicator,
        arguments: &Term,
    ) -> Result<(), Ball> {
        if chars(kind) == "fact" {
            of = facts.replica.alias.stored(&of);
        }
        let Term::List(arguments) = arguments else { return Ok(()) };
        let keys = arguments.iter().map(arity_of).collect::<Result<_, _>>()?;
        let declaration = Declaration { name: of.name.to_string(), arity: of.arity, keys };
        self.subjects.push(declaration);
        Ok(())
    }

    /// Declares a migration. A loader may meet the same directive twice, but it applies once, so it cannot follow its undoing.
    fn declare_migration(&mut self, term: &Term) -> Result<(), Ball> {
        let (encoded, all) = (encoded(term)?.to_vec(), &mut self.migrations);
        let is_own = |it: &Migration| !it.predicates().any(|of| of.name.starts_with('$'));
        let new = Migration::of(&encoded).filter(is_own);
        let new = new.ok_or_else(|| errors::domain("migration", term.clone()))?;
        let last = all.iter().rfind(|(it, _)| it.is(&new) || it.to.contains(&new.from));
        match all.iter().find(|(it, _)| it.is(&new)) {
            Some(_) if last.is_some_and(|(last, _)| *last == new) => {}
            Some(_) => {
                return Err(errors::permission("redefine", "migration", Term::atom(new.name)));
            }
            None if all.len() >= MAX_MIGRATIONS => return Err(errors::resource("migrations")),
            None => all.push((new, encoded)),
        }
        Ok(())
    }

    /// Carries out `:- schedule(When, Event).` A loader may meet the same directive twice.
    fn declare_schedule(&mut self, rule: &Term, event: &Term) -> Result<(), Ball> {
        let explained = |mut ball: Ball, why: &str| {
            let context = Term::structure("context", [indicator(("schedule", 2)), Term::atom(why)]);
            ball.parts_mut().skip(1).for_each(|it| *it = context.clone());
            ball
        };
        let of_directive = |ball| in_context(ball, "schedule", 2);
        if !rule.is_ground() || !event.is_data() {
            return Err(of_directive(unbound()));
        }
        let rule = rule.clone().normalized();
        let when = When::read(&rule).map_err(|formal| of_directive(errors::error(formal)))?;
        if !when.repeats() {
            let why = "declare every(Seconds) or cron(Pattern): for a single event, call schedule_event/2 in a handler";
            return Err(explained(errors::domain("recurring_time", rule), why));
        }
        let now = clock::now().as_micros() as u64;
        if when.first(now).is_none_or(|due| i64::try_from(due).is_err()) {
            return Err(of_directive(errors::domain("time_that_comes", rule)));
        }
        let new = [rule, event.clone()];
        let whole = Term::structure("schedule", new.clone());
        encoded_within(&whole, MAX_DECLARED_BYTES, "declared_schedule_bytes")
            .map_err(of_directive)?;
        let (all, normal) = (&mut self.schedules, |it: &Term| it.clone().normalized());
        match all.iter().find(|[_, known]| normal(known) == normal(event)) {
            Some([known, _]) if When::read(known).is_ok_and(|it| it == when) => {}
            Some(_) => {
                let why = "a space has one schedule for each term: give the two schedules different events";
                return Err(explained(
                    errors::permission("redefine", "schedule", event.clone()),
                    why,
                ));
            }
            None if all.len() >= MAX_DECLARED_SCHEDULES => {
                return Err(of_directive(errors::resource("declared_schedules")));
            }
            None => all.push(new),
        }
        Ok(())
    }

    /// Returns the frame that tells the node of the loaded program.
    pub(super) fn take_frame(
        &mut self,
        facts: &Facts,
        reading: &Reading,
        results: LoadResults,
    ) -> FromEngine {
        let LoadResults { partitions, key_rule, has_chars, exports, files, warnings, output } =
            results;
        let schedules = self.schedules.iter().cloned();
        let schedules = schedules.filter_map(|it| Term::structure("schedule", it).encode().ok());
        FromEngine::Loaded {
            program: Loaded {
                declared: facts.replica.declarations(),
                subjects: std::mem::take(&mut self.subjects),
                invariants: facts.invariants.own.iter().map(|it| it.to_vec()).collect(),
                partitions,
                key_rule,
                migrations: self.migrations.drain(..).map(|(_, encoded)| encoded).collect(),
                read_as: reading.patterns().filter_map(|it| it.encode().ok()).collect(),
                has_chars,
                needs: self.needs.take(),
                mode: if self.is_each { Mode::Each } else { Mode::One },
                records: self.records,
                letters: self.letters,
                datagrams: self.datagrams,
                names_datagram: self.datagram_forms.iter().any(|it| it == "datagram/2"),
                events: self.events.take(),
                handlers: handlers::bounded(&std::mem::take(&mut self.handlers)),
                schedules: schedules.collect(),
                written: std::mem::take(&mut self.written),
                outward: std::mem::take(&mut self.outward),
                exports,
                files,
                warnings,
                output,
            },
        }
    }

    /// Returns an error for each form of datagrams that is no trigger any more. The agent would pass over its datagrams.
    pub(super) fn withdrawn_triggers(&self) -> impl Iterator<Item = (&str, String)> {
        self.datagram_forms.iter().filter_map(|form| {
            let (old, message) = match &**form {
                "udp/3" => ("udp(Scope, From, Term)", "term(Term)"),
                "udp/4" => ("udp(Position, Scope, From, Term)", "term(Term)"),
                "datagram/3" => ("datagram(Group, From, bytes(Bs))", "bytes(Bs)"),
                "datagram/4" => ("datagram(Position, Group, From, bytes(Bs))", "bytes(Bs)"),
                _ => return None,
            };
            let text = format!(
                "{old} is no longer a trigger: write on(datagram({message}, Details)). Details is a list with \
                 group(Group), from(From) and, for an ordered datagram, position(Position)"
            );
            Some((form.split_once('/')?.0, text))
        })
    }

    pub(super) fn is_each(&self) -> bool {
        self.is_each
    }

    pub(super) fn records(&self) -> bool {
        self.records
    }

    pub(super) fn records_all(&self) -> bool {
        self.records_all
    }

    pub(super) fn letters(&self) -> bool {
        self.letters
    }

    pub(super) fn max_batch(&self) -> Option<usize> {
        self.max_batch
    }

    pub(super) fn schedules(&self) -> &[[Term; 2]] {
        &self.schedules
    }

    pub(super) fn subjects(&self) -> &[Declaration] {
        &self.subjects
    }
}

fn indicator_texts(list: &Term) -> Vec<String> {
    indicators(list).into_iter().map(|(name, arity)| format!("{name}/{arity}")).collect()
}

/// Returns those of a program's calls that act outside of its space, or make handlers of changes run.
fn outward_among(called: &Term) -> Vec<String> {
    const NAMES: &str = "start_activity await_activity http_request once_outside send publish udp_send udp_request \
        datagram_send http_open http_get http_post socket_client_open tcp_connect shell process_create watch \
        :: remote_all first_answer remote_maplist";
    let mut called = indicator_texts(called);
    called.retain(|it| NAMES.split(' ').any(|name| it.split('/').next() == Some(name)));
    called
}

pub(super) fn unbound() -> Ball {
    errors::error(Term::atom("instantiation_error"))
}

/// Has an error name the predicate that was called.
pub(super) fn in_context(mut ball: Ball, name: &str, arity: usize) -> Ball {
    if let Term::Compound(_, args) = &mut ball
        && let [_, context] = &mut args[..]
    {
        *context = indicator((name, arity as u32));
    }
    ball
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_may_be_declared_twice_but_not_changed() {
        let mut program = Program::default();
        let mut declare = |seconds| {
            let mut every = Term::structure("every", [Term::Integer(seconds)]);
            program.declare(R::DeclareSchedule(&mut every, &mut Term::atom("tick"))).is_ok()
        };
        assert_eq!([60, 60, 30].map(&mut declare), [true, true, false]);
        assert_eq!(program.schedules().len(), 1);
    }
}
