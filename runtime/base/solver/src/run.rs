//! Runs instructions: calls, alternatives, and the facts of the space.

mod bodies;
mod checks;
mod clauses;
mod closures;
mod exceptions;
mod lookups;
mod outside;
mod primitives;

use crate::arithmetic;
use crate::program::{Clause, Indicator, Instruction, Key, Program, Shape};
use crate::stop::{Beyond, Stop};
use crate::store::{Cell, EMPTY, Level, Reason, Saved, Store, differences};
use crate::world::{Answers, Facts, World};
use exceptions::Ball;
use lookups::Lookups;

/// The most calls that wait for others, and the most alternatives.
const MAX_FRAMES: usize = 1 << 21;
/// No frame.
const NONE: u32 = u32::MAX;
/// The instruction behind a whole goal.
pub(crate) const END: usize = 0;
/// The instruction behind a library's predicate that was called with the name of another module.
const ELSEWHERE: usize = 1;

/// What follows a call.
#[derive(Clone, Copy, Debug)]
struct Frame {
    instruction: usize,
    variables: u32,
    cut: u32,
    next: u32,
}

/// A point to which a failure returns.
#[derive(Debug)]
struct Choice {
    alternative: Alternative,
    /// What follows the call that has the alternative.
    instruction: usize,
    level: Level,
    frames: usize,
    collections: usize,
    variables: u32,
    cut: u32,
    next: u32,
}

#[derive(Debug)]
enum Alternative {
    Instruction(usize),
    /// The clauses of a predicate from a position on, for arguments at an address.
    Clauses {
        predicate: usize,
        arguments: u32,
        key: Option<Key>,
        from: usize,
    },
    /// Further facts for a goal.
    Facts {
        goal: Cell,
        facts: Facts,
    },
    /// Further answers of another agent.
    Answers {
        goal: Cell,
        answers: Answers,
    },
    /// Further facts to retract.
    Retract {
        goal: Cell,
        number: u64,
    },
    Between {
        value: Cell,
        next: i64,
        last: i64,
    },
    /// There is no further solution to collect.
    Collected(usize),
    /// The goal of `catch/3` has begun. The variable is bound while that goal has a solution, and catches nothing.
    Catch {
        recovery: usize,
        exited: Cell,
    },
}

/// A goal that runs.
#[derive(Debug, Default)]
pub(crate) struct Run {
    pub(crate) store: Store,
    /// How many instructions were run.
    pub(crate) steps: u64,
    /// How many a goal may take.
    pub(crate) max_steps: Option<u64>,
    instruction: usize,
    /// Where the variables of the running clause begin.
    variables: u32,
    /// Where those of the whole goal begin.
    goal: u32,
    /// How many alternatives there were when the running clause was entered.
    barrier: u32,
    /// Whether an alternative may be a call of another agent.
    has_calls: bool,
    /// Whether a frame may lead to [`ELSEWHERE`].
    has_left_module: bool,
    /// The frame of the caller.
    next: u32,
    frames: Vec<Frame>,
    choices: Vec<Choice>,
    collections: Vec<Saved>,
    /// The list that was collected last.
    collected: Option<Cell>,
    /// The copy that `'$remember'/1` keeps.
    remembered: Saved,
    lookups: Lookups,
    /// What is being thrown, or has ended the goal.
    ball: Option<Ball>,
    /// The closure that could not be called.
    unknown: Option<Indicator>,
    /// The predicate `on/1`, if the goal is a handler.
    pub(crate) handler: Option<usize>,
    /// What the goal has printed.
    pub(crate) output: String,
    /// Whether the machine may have as a list of characters what is a string here. `library(swi)` tells them apart.
    pub(crate) mixes_text: bool,
}

impl Run {
    /// Forgets the last goal.
    pub(crate) fn clear(&mut self) {
        self.handler = None;
        self.store.clear();
        self.frames.clear();
        self.choices.clear();
        self.collections.clear();
        self.remembered = Saved::default();
        self.lookups.clear();
        self.output.clear();
        (self.ball, self.unknown, self.mixes_text, self.instruction) = (None, None, false, END);
        (self.next, self.barrier, self.steps, self.has_left_module) = (NONE, 0, 0, false);
    }

    /// Calls a goal, and returns whether it has a solution.
    pub(crate) fn first(
        &mut self,
        program: &Program,
        world: &mut dyn World,
        goal: Cell,
    ) -> Result<bool, Beyond> {
        self.instruction = END;
        let arguments = self.store.push(goal)?;
        let called = self.call_closure(program, world, arguments, 1);
        Ok(called.or_else(|stop| self.stopped(stop, world))? && self.solve(program, world)?)
    }

    /// Runs the body of a clause, and returns whether it has a solution.
    pub(crate) fn start(
        &mut self,
        program: &Program,
        clause: &Clause,
        world: &mut dyn World,
    ) -> Result<bool, Beyond> {
        self.variables = self.store.variables(clause.variables)?;
        self.goal = self.variables;
        self.instruction = clause.body;
        self.solve(program, world)
    }

    /// A variable of the clause that was started.
    pub(crate) fn variable(&self, n: u32) -> Cell {
        Cell::Variable(self.goal + n)
    }

    /// Looks for the next solution after one.
    pub(crate) fn again(
        &mut self,
        program: &Program,
        world: &mut dyn World,
    ) -> Result<bool, Beyond> {
        Ok(self.fail(program, world)? && self.solve(program, world)?)
    }

    /// Whether there may be another solution.
    pub(crate) fn is_open(&self) -> bool {
        !self.choices.is_empty()
    }

    /// Whether the goal has taken more instructions than it may.
    pub(crate) fn is_spent(&self) -> bool {
        self.max_steps.is_some_and(|max| self.steps > max)
    }

    /// Runs until there is a solution. Returns false if there is none.
    pub(crate) fn solve(
        &mut self,
        program: &Program,
        world: &mut dyn World,
    ) -> Result<bool, Beyond> {
        loop {
            let instruction = &program.code[self.instruction];
            self.instruction += 1;
            self.steps += 1;
            if self.is_spent() || self.steps.is_multiple_of(1024) && !world.may_go_on() {
                return Err(Beyond);
            }
            let goes_on = match instruction {
                Instruction::Proceed => {
                    if self.next == NONE {
                        return Ok(true);
                    }
                    self.proceed();
                    true
                }
                instruction => match self.step(program, world, instruction) {
                    Ok(goes_on) => goes_on,
                    Err(stop) => self.stopped(stop, world)?,
                },
            };
            if !goes_on && !self.fail(program, world)? {
                return Ok(false);
            }
        }
    }

    /// Returns the call in the program's clauses within which the goal has given up.
    pub(crate) fn culprit(&self, program: &Program) -> Option<Indicator> {
        let call = || self.places().find_map(|place| program.call_before(place));
        self.unknown.or_else(|| Some(call()?.called))
    }

    /// Returns the next instruction, and those to which the calls around it return.
    fn places(&self) -> impl Iterator<Item = usize> {
        let caller = |next: u32| self.frames.get(next as usize);
        let callers = std::iter::successors(caller(self.next), move |frame| caller(frame.next));
        [self.instruction].into_iter().chain(callers.map(|it| it.instruction))
    }

    /// Gives up because `dif/2` has left a constraint where only the machine can keep it.
    pub(crate) fn leave_differences(&mut self) -> Beyond {
        self.unknown = Some((self.store.symbol("dif"), 2));
        Beyond
    }

    /// Returns a term that is about to be copied or to leave the store, unless it would lose a constraint by that.
    fn unconstrained(&mut self, term: Cell) -> Result<Cell, Beyond> {
        match differences::constrain(&mut self.store, term)? {
            true => Err(self.leave_differences()),
            false => Ok(term),
        }
    }

    /// Returns to the caller, whose frame is freed if no alternative needs it.
    fn proceed(&mut self) {
        let frame = self.frames[self.next as usize];
        let is_last = self.next as usize + 1 == self.frames.len();
        if is_last && self.choices.last().is_none_or(|choice| choice.frames < self.frames.len()) {
            self.frames.pop();
        }
        self.instruction = frame.instruction;
        self.variables = frame.variables;
        self.barrier = frame.cut;
        self.next = frame.next;
    }

    fn step(
        &mut self,
        program: &Program,
        world: &mut dyn World,
        instruction: &Instruction,
    ) -> Result<bool, Stop> {
        match instruction {
            Instruction::Proceed => {}
            Instruction::Fail => return Ok(false),
            Instruction::Cut => self.cut(self.barrier as usize, world),
            Instruction::Mark(slot) => {
                let choices = Cell::Integer(self.choices.len() as i64);
                self.store.set(self.variables + slot, choices);
            }
            Instruction::CutTo(slot) => match self.store.at(self.variables + slot) {
                Cell::Integer(choices) => self.cut(choices as usize, world),
                _ => return Err(Stop::Beyond),
            },
            Instruction::Try(to) => self.push(Alternative::Instruction(*to))?,
            Instruction::Jump(to) => self.instruction = *to,
            Instruction::Call(predicate, args) => {
                let arguments = self.arguments(args)?;
                return Ok(self.call(program, *predicate, arguments)?);
            }
            Instruction::Library(predicate, args) => {
                let arguments = self.arguments(args)?;
                return Ok(self.call_library(program, *predicate, arguments)?);
            }
            Instruction::Fact(goal) => {
                let goal = self.build(goal)?;
                return Ok(self.call_fact(world, goal)?);
            }
            Instruction::Remote(args) => {
                let arguments = self.arguments(args)?;
                return Ok(self.call_agent(world, arguments)?);
            }
            Instruction::Closure(args) => {
                let arguments = self.arguments(args)?;
                return self.call_closure(program, world, arguments, args.len() as u32);
            }
            Instruction::Part(goal) => {
                let arguments = self.arguments(std::slice::from_ref(goal))?;
                if self.has_cut(self.store.at(arguments))? {
                    return Err(Stop::Beyond);
                }
                return self.call_closure(program, world, arguments, 1);
            }
            Instruction::Unify(a, b) => {
                let (a, b) = (self.build(a)?, self.build(b)?);
                return Ok(self.store.unify(a, b)?);
            }
            Instruction::Evaluate(dialect, result, expression) => {
                let Self { store, variables, .. } = self;
                let value = arithmetic::evaluate_shape(*dialect, expression, *variables, store)?;
                let result = self.build(result)?;
                return Ok(self.store.unify(result, value)?);
            }
            Instruction::Compare(dialect, how, a, b) => {
                let Self { store, variables, .. } = self;
                return arithmetic::compare_shapes(*dialect, *how, [a, b], *variables, store);
            }
            Instruction::Test(builtin, args) => {
                let arguments = self.arguments(args)?;
                return self.store.test(*builtin, arguments);
            }
            Instruction::Primitive(primitive, args) => {
                let arguments = self.arguments(args)?;
                return self.primitive(program, world, *primitive, arguments);
            }
            Instruction::Between(args) => {
                let arguments = self.arguments(args)?;
                return Ok(self.between(arguments)?);
            }
            Instruction::Assert(end, fact) => {
                let fact = self.fact(program, fact)?;
                world.assert(*end, &fact)?;
            }
            Instruction::Retract(fact) => {
                let goal = self.build(fact)?;
                let term = self.fact_of(program, goal)?;
                let Some(found) = world.retract(term)? else { return Ok(false) };
                return Ok(self.retracted(goal, found)?);
            }
            Instruction::RetractAll(fact) => {
                let fact = self.fact(program, fact)?;
                world.retract_all(fact)?;
            }
            Instruction::Catch(slot, recovery) => self.begin_catch(*slot, *recovery)?,
            Instruction::EndCatch(slot) => self.end_catch(*slot)?,
            Instruction::Caught(catcher, used) => return Ok(self.caught(catcher, used, world)?),
            Instruction::Collect(end) => {
                self.push(Alternative::Collected(*end))?;
                self.collections.push(Saved::default());
            }
            Instruction::Gather(template) => {
                let solution = self.build(template)?;
                self.unconstrained(solution)?;
                self.store.save(solution, self.collections.last_mut().ok_or(Beyond)?)?;
                return Ok(false);
            }
            Instruction::Collected(all) => {
                let collected = self.collected.take().ok_or(Beyond)?;
                let all = self.build(all)?;
                return Ok(self.store.unify(all, collected)?);
            }
            Instruction::Beyond => return Err(Stop::Beyond),
        }
        Ok(true)
    }

    /// Returns to the last alternative. Returns false if there is none.
    fn fail(&mut self, program: &Program, world: &mut dyn World) -> Result<bool, Beyond> {
        while let Some(choice) = self.choices.pop() {
            self.restore(&choice);
            let goes_on = match choice.alternative {
                Alternative::Instruction(to) => {
                    self.instruction = to;
                    true
                }
                // The machine undoes what a clause of on/1 has done before the next one.
                Alternative::Clauses { predicate, .. }
                    if self.handler == Some(predicate)
                        && self.choices.is_empty()
                        && world.has_handler_acted() =>
                {
                    return Err(Beyond);
                }
                Alternative::Clauses { predicate, arguments, key, from } => {
                    self.try_clause(program, predicate, arguments, key, from)?
                }
                Alternative::Facts { goal, facts } => self.next_fact(world, goal, facts)?,
                Alternative::Answers { goal, answers } => self.next_answer(world, goal, answers)?,
                Alternative::Retract { goal, number } => match world.retract_next(number)? {
                    Some(found) => self.retracted(goal, found)?,
                    None => false,
                },
                Alternative::Between { value, next, last } => {
                    self.next_between(value, next, last)?
                }
                Alternative::Catch { .. } => false,
                Alternative::Collected(end) => {
                    let solutions = self.collections.pop().ok_or(Beyond)?;
                    let solutions = self.store.load(&solutions)?;
                    self.collected = Some(self.store.list_of(&solutions, EMPTY)?);
                    self.instruction = end;
                    true
                }
            };
            if goes_on {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Undoes all that was done since an alternative was noted.
    fn restore(&mut self, choice: &Choice) {
        self.store.return_to(choice.level);
        self.frames.truncate(choice.frames);
        // The solutions of a goal that has ended are still to be taken.
        let is_collected = matches!(choice.alternative, Alternative::Collected(_));
        self.collections.truncate(choice.collections + usize::from(is_collected));
        (self.variables, self.barrier, self.next) = (choice.variables, choice.cut, choice.next);
        self.instruction = choice.instruction;
    }

    /// Drops all alternatives but the first ones.
    pub(crate) fn cut(&mut self, left: usize, world: &mut dyn World) {
        if self.has_calls {
            for choice in self.choices.drain(left.min(self.choices.len())..) {
                if let Alternative::Answers { answers: Answers { more: Some(call), .. }, .. } =
                    choice.alternative
                {
                    world.call_close(call);
                }
            }
            self.has_calls = left > 0;
        }
        self.choices.truncate(left);
    }

    fn push(&mut self, alternative: Alternative) -> Result<(), Beyond> {
        if self.choices.len() >= MAX_FRAMES {
            return Err(self.store.give_up(Reason::Memory));
        }
        self.choices.push(Choice {
            alternative,
            instruction: self.instruction,
            level: self.store.level(),
            frames: self.frames.len(),
            collections: self.collections.len(),
            variables: self.variables,
            cut: self.barrier,
            next: self.next,
        });
        Ok(())
    }

    /// Calls a predicate from the running clause.
    fn call(
        &mut self,
        program: &Program,
        predicate: usize,
        arguments: u32,
    ) -> Result<bool, Beyond> {
        // The last call of a clause returns to the clause's own caller.
        if !matches!(program.code[self.instruction], Instruction::Proceed) {
            self.push_frame()?;
        }
        self.enter(program, predicate, arguments)
    }

    /// The same for a library's predicate, whose call stays known until it returns.
    fn call_library(
        &mut self,
        program: &Program,
        predicate: usize,
        arguments: u32,
    ) -> Result<bool, Beyond> {
        self.push_frame()?;
        self.enter(program, predicate, arguments)
    }

    fn push_frame(&mut self) -> Result<(), Beyond> {
        if self.frames.len() >= MAX_FRAMES {
            return Err(self.store.give_up(Reason::Memory));
        }
        self.frames.push(Frame {
            instruction: self.instruction,
            variables: self.variables,
            cut: self.barrier,
            next: self.next,
        });
        self.next = self.frames.len() as u32 - 1;
        Ok(())
    }

    /// Builds arguments one behind the other, and returns the address of the first.
    fn arguments(&mut self, shapes: &[Shape]) -> Result<u32, Beyond> {
        let first = self.store.variables(shapes.len() as u32)?;
        for (n, shape) in (first..).zip(shapes) {
            let cell = self.build(shape)?;
            self.store.set(n, cell);
        }
        Ok(first)
    }

    fn build(&mut self, shape: &Shape) -> Result<Cell, Beyond> {
        self.store.build(shape, self.variables)
    }

    fn between(&mut self, arguments: u32) -> Result<bool, Beyond> {
        let values = [0, 1, 2].map(|n| self.store.value(self.store.at(arguments + n)));
        match values {
            [Cell::Integer(first), Cell::Integer(last), Cell::Integer(n)] => {
                Ok(first <= n && n <= last)
            }
            [Cell::Integer(first), Cell::Integer(last), value @ Cell::Variable(_)] => {
                self.next_between(value, first, last)
            }
            _ => Err(Beyond),
        }
    }

    fn next_between(&mut self, value: Cell, next: i64, last: i64) -> Result<bool, Beyond> {
        if next > last {
            return Ok(false);
        }
        if next < last {
            self.push(Alternative::Between { value, next: next + 1, last })?;
        }
        self.store.unify(value, Cell::Integer(next))
    }
}
