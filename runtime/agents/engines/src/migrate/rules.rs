//! Runs the rules of migrations on batches of facts, in an engine of the new program that may only read.

use crate::ask;
use crate::load::load_again;
use std::collections::BTreeSet;
use std::sync::Arc;
use synod_api::{Code, ErrorBody, error};
use synod_bulk::staging::batches::MAX_FACTS;
use synod_context::{AgentHandle, AgentParts, Context};
use synod_core::kb::Indicator;
use synod_core::migration::Migration;
use synod_engine_client::engine::{Engine, EngineError};
use synod_engine_client::exchange::{self, Server};
use synod_engine_client::goal::frames::reply;
use synod_json::Relation;
use synod_programs::Loaded;
use synod_programs::schema;
use synod_prolog::frame::{Ask, Effect, End, FromEngine, GoalKind, Role};
use synod_term::Term;

/// By how much a batch shrinks that does not succeed. That finds the fact at fault, or a size within the engine's limits.
const SHRINK: usize = 16;

/// Why an attempt has ended.
pub(super) enum Stop {
    /// Another one may succeed.
    Again(ErrorBody),
    /// A rule reads these predicates, which are not watched.
    Reads(Vec<Indicator>),
    Failed(ErrorBody),
}

impl From<ErrorBody> for Stop {
    fn from(why: ErrorBody) -> Self {
        match why.code {
            Code::Busy | Code::NoQuorum | Code::Unknown => Self::Again(why),
            _ => Self::Failed(why),
        }
    }
}

/// A fact on its way through the migrations.
pub(super) struct Item {
    pub(super) fact: Term,
    /// The index that wrote the stored fact which it comes from.
    pub(super) index: u64,
    /// Whether that one is sealed.
    pub(super) is_sealed: bool,
}

pub(super) struct Rules<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    loaded: &'a Loaded,
    engine: Option<Engine>,
    /// The facts in a batch, and how many batches of that size have succeeded.
    size: usize,
    successes: usize,
    /// The predicates that the running rule has read.
    read: BTreeSet<Indicator>,
}

impl<'a> Rules<'a> {
    pub(super) fn new(
        context: &'a Arc<Context>,
        handle: &'a AgentHandle,
        loaded: &'a Loaded,
    ) -> Self {
        Self {
            context,
            handle,
            loaded,
            engine: None,
            size: MAX_FACTS,
            successes: 0,
            read: BTreeSet::new(),
        }
    }

    /// Returns what all migrations make of some facts, in their order.
    pub(super) async fn apply(
        &mut self,
        steps: &[Migration],
        is_watched: impl Fn(&Indicator) -> bool,
        mut items: Vec<Item>,
    ) -> Result<Vec<Item>, Stop> {
        for (n, step) in steps.iter().enumerate() {
            let old: Vec<Item>;
            (old, items) = items.into_iter().partition(|it| is_of(&it.fact, &step.from));
            let converted = self.convert(step, &old, &mut items).await;
            // What it has read may be the reason why it has failed.
            let read = std::mem::take(&mut self.read);
            for earlier in &steps[..n] {
                if let Some(of) = earlier.predicates().find(|of| read.contains(of)) {
                    let text = format!(
                        "the migration {} reads {of}, which the earlier migration {} changes: \
                         first load a program that has only the earlier migration",
                        step.name, earlier.name
                    );
                    return Err(error(Code::Refused, text).into());
                }
            }
            if read.iter().any(|of| !is_watched(of)) {
                return Err(Stop::Reads(read.into_iter().collect()));
            }
            converted?;
        }
        Ok(items)
    }

    async fn convert(
        &mut self,
        step: &Migration,
        mut old: &[Item],
        new: &mut Vec<Item>,
    ) -> Result<(), ErrorBody> {
        if step.derived.is_some() {
            for item in old {
                let fact = step.convert(&item.fact).ok_or_else(|| would_lose(step, item))?;
                new.push(Item { fact, ..*item });
            }
            return Ok(());
        }
        while !old.is_empty() {
            let (batch, rest) = old.split_at(self.size.min(old.len()));
            let is_fresh = self.engine.is_none();
            let engine = match self.engine.take() {
                Some(engine) => engine,
                None => {
                    let role =
                        Role::Side { agent: self.handle.definition.name.clone(), lasting: false };
                    load_again(self.context, self.handle, role, self.loaded)
                        .await
                        .map_err(|e| e.body())?
                }
            };
            let solved = self.solve(engine, step, batch).await;
            match solved.unwrap_or_else(|e| Err(Fault(format!("has lost its engine ({e})"), None)))
            {
                Ok(all) => {
                    for (item, solutions) in batch.iter().zip(all) {
                        let facts = facts_in(step, &item.fact, &solutions)
                            .map_err(|it| self.refusal(step, item, it))?;
                        new.extend(facts.into_iter().map(|fact| Item { fact, ..*item }));
                    }
                    (old, self.successes) = (rest, self.successes + 1);
                    if self.successes > 2 * SHRINK {
                        (self.size, self.successes) = (MAX_FACTS.min(2 * self.size), 0);
                    }
                }
                Err(fault) if batch.len() == 1 && is_fresh => {
                    return Err(self.refusal(step, &batch[0], fault));
                }
                // Earlier facts may have used the engine up.
                Err(_) if batch.len() == 1 => self.engine = None,
                Err(_) => (self.size, self.successes) = (batch.len().div_ceil(SHRINK), 0),
            }
        }
        Ok(())
    }

    /// Returns the list of solutions for each fact. Keeps the engine if it can go on.
    async fn solve(
        &mut self,
        mut engine: Engine,
        step: &Migration,
        batch: &[Item],
    ) -> Result<Result<Vec<Term>, Fault>, EngineError> {
        let call = Term::structure(
            "migrate_batch",
            [&step.module, &step.name].map(|it| Term::atom(&**it)),
        );
        let at_least = self.handle.space.feed().applied();
        let columns = self.columns_of(&step.from).await;
        let mut server = Conversion {
            context: self.context,
            handle: self.handle,
            old: batch,
            columns,
            new: Vec::new(),
            read: &mut self.read,
            is_reusable: true,
        };
        let end =
            match exchange::call(&mut engine, &mut server, call, GoalKind::Live, at_least).await {
                Ok((_, end)) => end,
                Err(exchange::Stop::Early(fault)) => return Ok(Err(fault)),
                Err(exchange::Stop::Failed(why)) => return Err(why),
            };
        let Conversion { new: all, is_reusable, .. } = server;
        let result = match end {
            End::Done | End::False if all.len() == batch.len() => Ok(all),
            End::Done | End::False => Err(Fault::plain("exceeds the limits of a term")),
            End::Error { text, .. } => Err(Fault("throws".to_owned(), Some(text))),
            _ => return Ok(Err(Fault::plain("ends its engine"))),
        };
        self.engine = is_reusable.then_some(engine);
        Ok(result)
    }

    /// Returns the declaration under which old facts were written, if their spelling matters to the program.
    async fn columns_of(&mut self, of: &Indicator) -> Option<Relation> {
        let of = self.loaded.has_spellings.then(|| of.clone())?;
        let look = self.handle.space.read_state(move |it| schema::of(it.kb()).remove(&of));
        Some(look.await??.1)
    }

    fn refusal(&self, step: &Migration, item: &Item, Fault(what, detail): Fault) -> ErrorBody {
        // The text goes into the agent's log, where `synod forget` would not reach it.
        let sealed = self.handle.space.subjects().declared();
        let fact = if item.is_sealed
            || step.predicates().chain(&self.read).any(|of| sealed.arguments(of).is_some())
        {
            format!(
                "a fact of {} from index {} (sealed facts are not shown)",
                step.from, item.index
            )
        } else {
            let detail = detail.map(|it| format!(": {it:.400}")).unwrap_or_default();
            format!("{:.400}{detail}", item.fact.to_string())
        };
        let text = format!(
            "nothing is migrated, since {}/2 {what} for {fact}; it must have one solution for each fact: the new fact, a list of \
             them, or [] to drop it",
            step.name
        );
        error(Code::Refused, text)
    }
}

/// Serves the rule of a migration: hands it a batch of facts, takes its solutions, and lets it do nothing but read.
struct Conversion<'a> {
    context: &'a Arc<Context>,
    handle: &'a AgentHandle,
    old: &'a [Item],
    columns: Option<Relation>,
    /// The list of solutions for each old fact.
    new: Vec<Term>,
    read: &'a mut BTreeSet<Indicator>,
    is_reusable: bool,
}

impl Server<Engine> for Conversion<'_> {
    type Error = exchange::Stop<Fault, EngineError>;

    async fn serve(&mut self, engine: &mut Engine, frame: FromEngine) -> Result<(), Self::Error> {
        if let FromEngine::Ask { ask: Ask::About { what } } = &frame {
            match Term::decode_spelled(what) {
                Ok(Term::Atom(name)) if &*name == "old_facts" => {
                    let facts = self.old.iter().map(|it| {
                        let mut fact = it.fact.clone();
                        self.columns.iter().for_each(|it| it.record.spell(&mut fact));
                        Term::structure("f", [fact])
                    });
                    return Ok(engine.send(&reply(Ok(Term::List(facts.collect())))).await?);
                }
                Ok(Term::Compound(name, mut args)) if &*name == "new_facts" => {
                    if let Some(Term::List(found)) = args.pop() {
                        self.new = found;
                    }
                    return Ok(engine.send(&reply(Ok(Term::EMPTY))).await?);
                }
                _ => {}
            }
        }
        let is_told = |it: &Effect| matches!(it, Effect::Output { .. } | Effect::Log { .. });
        match frame {
            FromEngine::Reads { reads, .. } => {
                self.read.extend(reads.facts.iter().map(|it| Indicator::new(&it.name, it.arity)));
            }
            FromEngine::Renew { .. } => self.is_reusable = false,
            FromEngine::Effects { effects, .. } if effects.iter().all(is_told) => {}
            FromEngine::Pull { .. }
            | FromEngine::Wants { .. }
            | FromEngine::Ask {
                ask: Ask::About { .. } | Ask::ReadIndex | Ask::AsOf { .. } | Ask::SubjectKeys { .. },
            } => {
                let AgentParts { space, definition, .. } = &**self.handle;
                ask::answer(self.context, space, &definition.name, engine, frame).await?;
            }
            _ => {
                return Err(exchange::Stop::Early(Fault::plain(
                    "tries to write, send or call others",
                )));
            }
        }
        Ok(())
    }
}

fn would_lose(step: &Migration, item: &Item) -> ErrorBody {
    let fact = match item.is_sealed {
        true => format!("a fact of {} from index {}", step.from, item.index),
        false => format!("{:.400}", item.fact.to_string()),
    };
    let directive = Migration { derived: None, ..step.clone() };
    let text = format!(
        "nothing is migrated, since {fact} has a value in a column that this program lacks: keep the \
         column, reset it in all facts, or drop its values with `{directive}` and a rule"
    );
    error(Code::Refused, text)
}

/// What a rule does wrong, and the terms that show it.
struct Fault(String, Option<String>);

impl Fault {
    fn plain(what: &str) -> Self {
        Self(what.to_owned(), None)
    }
}

fn is_of(fact: &Term, of: &Indicator) -> bool {
    fact.predicate() == Some((&of.name, of.arity as usize))
}

/// Returns the new facts in the solutions for an old one.
fn facts_in(step: &Migration, old: &Term, solutions: &Term) -> Result<Vec<Term>, Fault> {
    let mut solutions = solutions.parts().flat_map(Term::parts);
    let first = solutions.next().ok_or_else(|| Fault::plain("fails"))?;
    // Encoding numbers the variables anew.
    if let Some(other) = solutions.find(|it| it.encode() != first.encode()) {
        return Err(Fault(
            "has several solutions".to_owned(),
            Some(format!("{first} and {other}")),
        ));
    }
    let facts = match first {
        Term::List(facts) => facts.clone(),
        // A list of one-letter atoms.
        Term::String(names) if !names.is_empty() => {
            names.chars().map(|it| Term::atom(it.to_string())).collect()
        }
        fact => vec![fact.clone()],
    };
    let what = if !facts.iter().all(|it| step.to.iter().any(|of| is_of(it, of))) {
        "gives what its directive does not name"
    } else if !first.is_data() && old.is_data() {
        "leaves a variable unbound"
    } else {
        return Ok(facts);
    };
    Err(Fault(what.to_owned(), Some(first.to_string())))
}
