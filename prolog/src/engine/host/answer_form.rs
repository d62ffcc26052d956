//! The form in which a goal's answers are wanted: text for people, terms for clients and other agents, or JSON for a
//! typed call. The machine is slow at writing, so it tells only the values of the goal's variables, and the answer is
//! made here where that is possible. The caller says what the variables stand for before the goal runs.

use super::{Notation, Reply, role};
use crate::engine::exports::Exports;
use crate::engine::values::{Shape, of_variables};
use crate::frame::{Answer, Binding};
use crate::terms::arguments::{arguments, chars};
use crate::terms::errors::{self, Ball};
use std::borrow::Borrow;
use std::sync::Arc;
use synod_json::Signature;
use synod_term::Term;
use synod_term::text::Read;

/// What is known of the running goal for making its answers.
#[derive(Debug, Default)]
pub(super) struct AnswerForm {
    /// That of a typed call.
    signature: Option<Arc<Signature>>,
    /// The signature of what another agent calls, and its goal as that has spelled it.
    asked: Option<(Arc<Signature>, Term)>,
    /// What the values of the goal's variables stand for, if the machine tells only them.
    variables: Option<Variables>,
}

/// What the values of a goal's variables stand for.
#[derive(Debug)]
enum Variables {
    /// They complete the goal of another agent.
    Of(Shape),
    /// They are bindings of these names, for a client that wants them as terms, or else as text.
    Named { names: Vec<String>, as_terms: bool },
}

impl AnswerForm {
    /// Returns a goal and `v(…)` with its variables, whose names it notes.
    pub(super) fn name_variables(&mut self, read: Read, as_terms: bool) -> (Term, Term) {
        let values = of_variables(read.variables.iter().map(|(_, n)| *n));
        let names = read.variables.into_iter().map(|(name, _)| name).collect();
        self.variables = Some(Variables::Named { names, as_terms });
        (read.term, values)
    }

    /// Notes the goal of another agent. Returns `v(…)` with its variables, or `[]` if each answer has to be the whole goal.
    pub(super) fn take_shape(&mut self, goal: &Term) -> Term {
        let shape = Shape::of(goal);
        let values = shape.as_ref().map_or(Term::EMPTY, Shape::variables);
        self.variables = shape.map(Variables::Of);
        values
    }

    pub(super) fn has_variables(&self) -> bool {
        self.variables.is_some()
    }

    pub(super) fn forget_variables(&mut self) {
        self.variables = None;
    }

    /// Whether the goal is a typed call.
    pub(super) fn is_typed(&self) -> bool {
        self.signature.is_some()
    }

    pub(super) fn forget_types(&mut self) {
        self.signature = None;
    }

    /// Returns an answer for another agent from `answer(Goal, Residuals)`.
    pub(super) fn answer_for_agent(
        &self,
        has_spellings: bool,
        term: &Term,
    ) -> Result<Answer, Ball> {
        let mut spelled = self.asked.as_ref().map(|_| term.clone());
        spelled
            .iter_mut()
            .flat_map(Term::parts_mut)
            .take(1)
            .for_each(|it| self.spell_answer(has_spellings, it));
        answer_of_term(spelled.as_ref().unwrap_or(term))
    }

    /// Returns the goal of a typed call with its outputs as variables. The node has checked the call, but perhaps for the
    /// program before.
    pub(super) fn typed_goal(
        &mut self,
        access: &Exports,
        has_spellings: bool,
        name: &str,
        body: &str,
    ) -> Result<Read, Ball> {
        let signature = access.signatures.iter().find(|it| it.name == name).cloned();
        let signature =
            signature.ok_or_else(|| errors::existence("typed_export", Term::atom(name)))?;
        let goal =
            signature.goal(body).map_err(|why| errors::domain("request", Term::atom(why)))?;
        let variables = signature.outputs().map(|it| it.name.clone()).zip(0..).collect();
        self.signature = Some(signature);
        Ok(Read { term: role::native(has_spellings, goal), variables })
    }

    /// Returns the goal of another agent as this program takes it. The caller's engine may not tell strings from lists, so the
    /// export's types do.
    pub(super) fn spelled_call(
        &mut self,
        access: &Exports,
        has_spellings: bool,
        mut goal: Term,
    ) -> Term {
        let is_called = |it: &&Arc<Signature>| goal.functor() == Some((&it.name, it.fields.len()));
        if let Some(signature) = access.signatures.iter().find(is_called) {
            self.asked = Some((Arc::clone(signature), goal.clone()));
            signature.spell(&mut goal, true);
        }
        role::native(has_spellings, goal)
    }

    /// Notes the names of the variables in a goal that the machine has read for a client that wants terms.
    pub(super) fn named_goal(&mut self, names: &Term) {
        let names = arguments(names).iter().map(chars).collect();
        self.variables = Some(Variables::Named { names, as_terms: true });
    }

    /// Replies how the machine is to tell an answer of a goal that was asked by its names: `names(Kind, Names)`.
    pub(super) fn goal_names(&self) -> Result<Reply, Ball> {
        let Some(Variables::Named { names, as_terms }) = &self.variables else {
            return Err(other_values());
        };
        let kind = Term::atom(if *as_terms { "terms" } else { "query" });
        let names = names.iter().map(|name| Term::atom(&**name)).collect();
        Ok(Reply::Term(Term::structure("names", [kind, Term::List(names)])))
    }

    /// Returns an answer by the values of the goal's variables. `None` if the machine has to write it.
    pub(super) fn answer_of_values(
        &self,
        has_spellings: bool,
        notation: Option<&dyn Notation>,
        values: &[Term],
    ) -> Result<Option<Answer>, Ball> {
        match &self.variables {
            Some(Variables::Of(shape)) => {
                let mut goal =
                    role::native(has_spellings, shape.with(values).ok_or_else(other_values)?);
                self.spell_answer(has_spellings, &mut goal);
                answer_of_term(&Term::structure("answer", [goal, Term::EMPTY])).map(Some)
            }
            Some(Variables::Named { names, as_terms }) => {
                if values.len() != names.len() {
                    return Err(other_values());
                }
                if self.is_typed() {
                    let value_of =
                        |name: &str| Some(&values[names.iter().position(|it| it == name)?]);
                    return self.json_answer(has_spellings, value_of).transpose();
                }
                let equations = names.iter().cloned().zip(values);
                Ok(match as_terms {
                    true => Some(answer_of_terms(equations)),
                    false => plain_answer(notation, equations),
                })
            }
            None => Err(other_values()),
        }
    }

    /// Spells an answer to such a goal by the same types. What the caller has given returns as it came.
    fn spell_answer(&self, has_spellings: bool, solved: &mut Term) {
        let Some((signature, asked)) = &self.asked else { return };
        if !has_spellings {
            signature.spell(solved, false);
        }
        let given = solved.parts_mut().zip(asked.parts()).filter(|(_, asked)| asked.is_ground());
        given.for_each(|(part, asked)| part.clone_from(asked));
    }

    /// Returns an answer as JSON, if it is that of a typed call.
    pub(super) fn typed_answer(&self, has_spellings: bool, answer: Answer) -> Result<Answer, Ball> {
        let value_of = |name: &str| {
            Term::decode_spelled(answer.bindings.iter().find(|it| it.name == name)?.term.as_ref()?)
                .ok()
        };
        self.json_answer(has_spellings, value_of).unwrap_or(Ok(answer))
    }

    fn json_answer<V: Borrow<Term>>(
        &self,
        has_spellings: bool,
        value_of: impl Fn(&str) -> Option<V>,
    ) -> Option<Result<Answer, Ball>> {
        let text = self.signature.as_ref()?.answer(value_of, has_spellings);
        Some(text.map(|text| Answer {
            text,
            bindings: Vec::new(),
            residuals: Vec::new(),
            term: None,
        }))
    }
}

/// Returns an answer with its text. `None` if the machine has to write that, as it has without a `notation`.
pub(super) fn plain_answer<'a>(
    notation: Option<&dyn Notation>,
    equations: impl Iterator<Item = (String, &'a Term)>,
) -> Option<Answer> {
    let notation = notation?;
    let binding = |(name, value): (String, &Term)| {
        Some(Binding { name, text: notation.write(value)?, term: value.encode().ok() })
    };
    let bindings: Vec<_> = equations.map(binding).collect::<Option<_>>()?;
    let text = match &*bindings {
        [] => "true".to_owned(),
        _ => {
            let equations = bindings.iter().map(|b| format!("{} = {}", b.name, b.text));
            equations.collect::<Vec<_>>().join(", ")
        }
    };
    Some(Answer { text, bindings, residuals: Vec::new(), term: None })
}

/// Returns an answer for a client that wants terms.
pub(super) fn answer_of_terms<'a>(equations: impl Iterator<Item = (String, &'a Term)>) -> Answer {
    let binding = |(name, value): (String, &Term)| Binding {
        name,
        text: String::new(),
        term: value.encode().ok(),
    };
    let bindings = equations.map(binding).collect();
    Answer { text: String::new(), bindings, residuals: Vec::new(), term: None }
}

/// Returns an answer for another agent.
fn answer_of_term(term: &Term) -> Result<Answer, Ball> {
    let term = Some(term.encode().map_err(errors::unencodable)?);
    Ok(Answer { text: String::new(), bindings: Vec::new(), residuals: Vec::new(), term })
}

fn other_values() -> Ball {
    errors::system("an answer has other values".to_owned())
}
