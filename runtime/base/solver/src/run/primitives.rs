//! Built-in predicates that need more than their arguments, and those over which libraries define theirs.

use super::Run;
use crate::arithmetic;
use crate::dialect::Dialect;
use crate::primitive::Primitive;
use crate::program::{Builtin, Program};
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, EMPTY, Saved, differences};
use crate::text::MAX_TEXT_BYTES;
use crate::world::World;
use crate::write::Writer;
use synod_term::Term;

impl Run {
    /// Whether a primitive holds for the arguments at an address.
    pub(super) fn primitive(
        &mut self,
        program: &Program,
        world: &mut dyn World,
        primitive: Primitive,
        arguments: u32,
    ) -> Result<bool, Stop> {
        let argument = |run: &Self, n: u32| run.store.value(run.store.at(arguments + n));
        let (first, has_swi) = (argument(self, 0), program.dialect == Dialect::ScryerSwi);
        Ok(match primitive {
            Primitive::Throw if matches!(first, Cell::Variable(_)) => {
                return Err(Stop::error(Term::atom("instantiation_error"), "throw", 1));
            }
            Primitive::Throw => self.throw(first, true, world)?,
            Primitive::CopyTerm => {
                self.unconstrained(first)?;
                let copy = self.store.copy(first)?;
                self.store.unify(copy, argument(self, 1))?
            }
            Primitive::Ground => self.store.variables_of(first)?.is_empty(),
            Primitive::TermVariables => {
                self.store.may_be_list(argument(self, 1))?;
                let variables = self.store.variables_of(first)?;
                let variables = self.store.list_of(&variables, EMPTY)?;
                self.store.unify(variables, argument(self, 1))?
            }
            Primitive::Differ => {
                let pair = [first, argument(self, 1)];
                differences::differ(&mut self.store, pair)?
            }
            Primitive::Grouped => {
                let earlier = self.store.misorder.take();
                let is_sorted = self.store.test(Builtin::KeySort, arguments);
                self.store.misorder = earlier;
                is_sorted?
            }
            Primitive::CompareByValue => {
                self.store.by_value(|it| it.test(Builtin::Compare, arguments))?
            }
            Primitive::SortByValue => {
                self.store.by_value(|it| it.test(Builtin::Sort, arguments))?
            }
            Primitive::KeySortByValue => {
                self.store.by_value(|it| it.test(Builtin::KeySort, arguments))?
            }
            Primitive::HasDialect => has_swi,
            Primitive::Host => self.ask(world, first, argument(self, 1))?,
            Primitive::HostDo => self.perform(world, first).map(|()| true)?,
            Primitive::Remember => {
                self.unconstrained(first)?;
                self.remembered = Saved::default();
                self.store.save(first, &mut self.remembered).map(|()| true)?
            }
            Primitive::Recall => match self.store.load(&self.remembered)?.pop() {
                Some(copy) => self.store.unify(copy, first)?,
                None => false,
            },
            Primitive::IsReplicated => match (first, argument(self, 1)) {
                (Cell::Atom(name), Cell::Integer(arity)) => {
                    u32::try_from(arity).is_ok_and(|arity| program.facts.contains(&(name, arity)))
                }
                _ => return Err(Stop::Beyond),
            },
            Primitive::Body => self.check_body(first).map(|()| true)?,
            Primitive::Expression if has_swi => {
                let [plain, expanded] = [Dialect::Scryer, Dialect::ScryerSwi]
                    .map(|dialect| arithmetic::evaluate(dialect, first, &mut self.store));
                (plain == expanded).then_some(true).ok_or(Beyond)?
            }
            Primitive::NoTerminal if has_swi && matches!(first, Cell::List(_)) => {
                let is_terminal =
                    self.store.begins_with_char(first) && self.store.items(first).is_err();
                (!is_terminal).then_some(true).ok_or(Beyond)?
            }
            Primitive::Expression | Primitive::NoTerminal => true,
            Primitive::IsText => match first {
                Cell::Text(..) if !self.mixes_text => true,
                Cell::Text(..) | Cell::List(_) if self.store.chars(first).is_some() => {
                    return Err(Stop::Beyond);
                }
                _ => false,
            },
            Primitive::Written | Primitive::Format => {
                let is_swi = matches!(first, Cell::Atom(name) if self.store.name(name) == "swi");
                let (how, what, chars) = (argument(self, 1), argument(self, 2), argument(self, 3));
                let is_quoted = matches!(how, Cell::Atom(name) if self.store.name(name) == "true");
                let mut writer =
                    Writer::new(&mut self.store, &program.printing, is_swi, self.mixes_text);
                let written = match primitive {
                    Primitive::Format => writer.format(how, what),
                    _ => writer.term(what, is_quoted),
                };
                let text = writer.text;
                written.is_some() && self.store.unify_text(chars, &text)?
            }
            Primitive::Print if !world.shows_output() => true,
            Primitive::Print => {
                let text =
                    self.store.chars(first).filter(|_| program.printing.prints).ok_or(Beyond)?;
                self.output.push_str(&text);
                (self.output.len() <= MAX_TEXT_BYTES).then_some(true).ok_or(Beyond)?
            }
            Primitive::Check(primitive) => primitive.holds(&mut self.store, arguments)?,
            Primitive::Text(primitive) => self.store.convert(primitive, arguments)?,
        })
    }
}
