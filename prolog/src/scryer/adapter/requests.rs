//! The requests that only Scryer's machine makes, or that need its part. All others go on to the host.

use super::Adapter;
use crate::engine::host::{Host, Reply};
use crate::engine::request::{Callee, Class, Request};
use crate::frame::Role;
use crate::invariant::{Dialect, Meaning, Source};
use crate::scryer::copies::{Copies, most_general};
use crate::scryer::evaluator::{self, Program};
use crate::scryer::notation::Notation;
use crate::scryer::source::char_lists::{char_lists, clause_lists};
use crate::scryer::source::source_text::converted_file;
use crate::scryer::source::width::{check_width, too_wide};
use crate::scryer::{files, libraries, problem_text};
use crate::terms::arguments::{
    arguments, chars, index, indicators, items, number, parts, predicate, take,
};
use crate::terms::errors::{self, Ball};
use std::mem;
use std::sync::Arc;
use synod_core::kb::Indicator;
use synod_solver::Printing;
use synod_term::Term;

/// The most clauses of a program that are kept here. One with more runs in the machine alone.
const MAX_CLAUSES: usize = 50_000;

/// Whether a program gets the terms of a request again. The machine has no syntax for a rational, and would read a compound.
fn is_read_back(request: &Request<'_>) -> bool {
    matches!(request.class(), Class::Write | Class::Effect | Class::Call(Callee::Agent, _))
        && !matches!(request, Request::Log(..))
}

impl Adapter {
    pub(super) fn request(&mut self, request: Term) -> Result<Reply, Ball> {
        let (name, mut args) = parts(request)?;
        let lists =
            |text: &str| Term::List(char_lists(text).into_iter().map(Term::string).collect());
        let Self { host, files, typed, notation, .. } = self;
        Ok(Reply::Term(match (&*name, &mut *args) {
            ("next_goal", []) => {
                return host.next_goal(|host, text, kind| typed.begin(host, notation, text, kind));
            }
            ("read_to", [offset]) => return Ok(self.read_to(index(offset)?).into()),
            ("copy", [name, arity]) => {
                let goal = most_general(&predicate(name, arity)?);
                return host.facts.find(goal, false).map(Reply::Facts);
            }
            ("clause", [kind, file, clause]) => {
                return Ok(self.add_clause(kind, file, take(clause)));
            }
            ("lacking_library", []) => self.lacking_library().map_or(Term::EMPTY, Term::atom),
            ("invariant", [name, goal, opaque, foreign, plain]) => {
                self.invariant(name, goal, [opaque, foreign, plain])
            }
            ("loaded", []) => return Ok(self.loaded().into()),
            ("store", [request]) => self.store.request(request)?,
            ("store_changes", []) => Term::integer(self.store.changes()),
            ("source", [file]) => files.source(host, &chars(file))?,
            ("line", [file, offset]) => files.line(&chars(file), index(offset)?),
            ("resolve", [file, path]) => files::resolve(file, path),
            ("library", [name]) => files.library(name)?,
            ("text", [text]) => files.file_of(&chars(text))?,
            ("bytes", [Term::List(bytes)]) => {
                let bytes = bytes.iter().map(|byte| number(byte).map(|byte| byte as u8));
                files.file_of(&bytes.collect::<Result<Vec<_>, _>>()?)?
            }
            ("decoded", [Term::List(bytes)]) => {
                let bytes = bytes.iter().map(|byte| number(byte).map(|byte| byte as u8));
                Term::string(
                    String::from_utf8_lossy(&bytes.collect::<Result<Vec<_>, _>>()?).as_ref(),
                )
            }
            ("lower_case", [character]) => Term::string(chars(character).to_lowercase()),
            ("clauses_text", [text]) => {
                let text = converted_file(&chars(text));
                check_width(&text, usize::MAX)?;
                files.file_of(&text)?
            }
            ("exports", [library]) => libraries::exports(library),
            ("imports", [predicates, used]) => libraries::imports(predicates, used),
            ("named_in", [file]) => libraries::named_in(&files.text(&chars(file))),
            ("goal_lists", []) => lists(&typed.text),
            ("char_lists", [file]) => lists(&files.text(&chars(file))),
            ("clause_lists", [file]) => {
                let pair = |(end, list)| {
                    Term::structure("-", [Term::integer(end as u64), Term::string(list)])
                };
                Term::List(clause_lists(&files.text(&chars(file))).into_iter().map(pair).collect())
            }
            (name, args) => return self.command(name, args),
        }))
    }

    /// Carries out a request without a result, or one of the host.
    fn command(&mut self, name: &str, args: &mut [Term]) -> Result<Reply, Ball> {
        match (name, args) {
            ("goal_threw", [text]) => self.goal_threw(text, None),
            ("goal_threw", [text, ball]) => self.goal_threw(text, Some(ball)),
            ("problem", [severity, file, from, to, what]) => {
                self.problem(severity, file, number(from)?, number(to)?, what);
            }
            ("key_rule", [opaque, foreign, plain]) => {
                let (host, source) = self.rules([opaque, foreign, plain]);
                host.declare_key_rule(&source);
            }
            ("read_text", [part]) => self.read_text.push_str(&chars(part)),
            ("check_width", []) => check_width(&mem::take(&mut self.read_text), 1)?,
            ("imported", [module, from, exports, wanted]) => {
                self.imports.note(chars(module), from, exports, wanted);
            }
            ("refused", [what]) => self.refused(what),
            ("names", [list]) => self.names = indicators(list),
            ("left_out", [file, from, to]) => {
                self.files.leave_out(chars(file), index(from)?..index(to)?);
            }
            ("quotes", [flag]) => self.change(|it| it.has_other_quotes = chars(flag) != "chars"),
            ("operators", [Term::List(names)]) => {
                self.change(|it| it.operators = Arc::new(names.iter().map(chars).collect()));
            }
            ("operators", [_]) => {}
            ("clauses_outdated", [why]) => {
                self.host.facts.keep_tables(Default::default());
                self.host.start.evaluates = false;
                self.host.drop_evaluator(&chars(why));
            }
            ("tabled", [module, tabled, own, opaque]) => {
                self.declare_tables(module, [tabled, own, opaque])
            }
            ("no_clauses", [why]) => {
                self.clauses = Vec::new();
                self.host.drop_evaluator(&chars(why));
            }
            ("library_text", [name, text]) => self.pure.receive(&chars(name), &chars(text)),
            ("clauses", [traits, opaque, files]) => self.compile_clauses(traits, opaque, files),
            (_, args) => {
                return match Request::parse(name, args)? {
                    // This machine has the host do all its tabling, also in an explanation, where that is no step of the program.
                    Request::Table(request) => self.host.facts.table(request).map(Reply::Term),
                    request if self.has_rational && is_read_back(&request) => {
                        Err(errors::representation("rational"))
                    }
                    request => self.host.request(request),
                };
            }
        }
        Ok(Reply::Done)
    }

    /// Changes the notation, also for the host.
    fn change(&mut self, change: impl FnOnce(&mut Notation)) {
        change(&mut self.notation);
        self.host.notation = Box::new(self.notation.clone());
    }

    fn read_to(&mut self, offset: usize) -> bool {
        if let Some(at) = too_wide(&self.typed.text, 1) {
            self.problem_in_goal(at as u64, problem_text::message(&Term::atom("max_arity")));
            return false;
        }
        let is_over = self.typed.ends_at(offset);
        if !is_over {
            self.problem_in_goal(offset as u64, "text after the end of the goal".into());
        }
        is_over
    }

    fn loaded(&mut self) -> bool {
        (self.used_clauses, self.imports, self.pure) = Default::default();
        let mut copies = Copies::default();
        // Making copies takes inferences, which would count against the program's limit.
        if self.host.start.limits.inferences == 0 {
            copies.start(self.host.start.copy_after);
        }
        self.host.facts.copies = Box::new(copies);
        self.host.loaded(&self.files.text(&self.host.start.program))
    }

    /// Adds a clause of the program's own file, or of one that it uses. Replies `lost` if there are too many.
    fn add_clause(&mut self, kind: &Term, file: &Term, clause: Term) -> Reply {
        if self.is_evaluated() {
            self.pure.note(&clause);
        }
        if chars(kind) == "program" {
            self.clauses.push(clause);
            if self.clauses.len() <= MAX_CLAUSES {
                return Reply::Done;
            }
            self.clauses = Vec::new();
        } else {
            self.used_clauses.entry(chars(file)).or_default().push(clause);
            if self.used_clauses.values().map(Vec::len).sum::<usize>() <= MAX_CLAUSES {
                return Reply::Done;
            }
            self.used_clauses.clear();
        }
        Reply::Term(Term::atom("lost"))
    }

    /// Whether this engine is to have an evaluator. What is typed at a toplevel changes the program.
    fn is_evaluated(&self) -> bool {
        let start = &self.host.start;
        start.evaluates && !matches!(start.role, Role::Check | Role::Side { lasting: true, .. })
    }

    fn lacking_library(&self) -> Option<&'static str> {
        self.pure.lacking().filter(|_| self.is_evaluated())
    }

    /// Declares an invariant. Returns why it cannot be checked, or `[]`.
    fn invariant(&mut self, name: &Term, goal: &Term, unclear: [&Term; 3]) -> Term {
        let (host, source) = self.rules(unclear);
        Term::string(host.declare_invariant(&source, name, goal).err().unwrap_or_default())
    }

    /// Returns the host, and what it can solve of the program without the machine.
    fn rules(&mut self, unclear: [&Term; 3]) -> (&mut Host, Source<'_>) {
        let set =
            |list| indicators(list).iter().map(|(name, n)| Indicator::new(name, *n)).collect();
        let [opaque, foreign, without_swi] = unclear.map(set);
        let has_swi = !matches!(unclear[2], Term::Atom(_));
        let dialect = if has_swi { Dialect::ScryerSwi } else { Dialect::Scryer };
        let meaning = Meaning { dialect, ..Meaning::default() };
        let clauses = self.clauses.iter().chain(self.used_clauses.values().flatten()).collect();
        let source = Source {
            meaning,
            clauses,
            opaque,
            foreign,
            without_swi,
            ..self.host.source_of_facts()
        };
        (&mut self.host, source)
    }

    /// Compiles the clauses, none of which means something else in the machine. `traits` are those of `has_trait/1`.
    fn compile_clauses(&mut self, traits: &Term, opaque: &Term, files: &Term) {
        let has = |name: &str| items(traits).contains(&Term::atom(name));
        self.change(|it| {
            it.has_standard_operators = has("standard_operators");
            it.has_fixed_operators = has("fixed_operators");
        });
        let (own, mut clauses) = (mem::take(&mut self.clauses), mem::take(&mut self.used_clauses));
        if !self.is_evaluated() {
            return;
        }
        // An inference is counted in the machine only.
        if self.host.start.limits.inferences > 0 {
            return self.host.drop_evaluator("--max-inferences");
        }
        let path = items(files).first().and_then(|file| arguments(file).first());
        clauses.insert(path.map(chars).unwrap_or_default(), own);
        let program = Program {
            files,
            clauses,
            imports: &self.imports,
            facts: self.host.facts.replica.predicates().map(|it| (&*it.name, it.arity)).collect(),
            opaque: &indicators(opaque),
            tabled: &self.evaluated_tables,
            has_library: has("libraries"),
            has_swi_library: has("swi_library"),
            has_swi: has("swi"),
            printing: Printing {
                operators: has("fixed_operators").then(|| self.notation.operators.clone()),
                prints: has("fixed_output"),
                has_char_lists: has("char_lists"),
            },
        };
        self.host.evaluator = Some(Box::new(evaluator::compile(program, &self.pure)));
    }
}
