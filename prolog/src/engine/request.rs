//! The host calls. Each is parsed once into a [`Request`], whose [`Class`] says what it does. The rules for requests follow from
//! the class: what the evaluator may ask, what the tape keeps, and what an explanation must not repeat.

mod class;
mod inner;
mod parser;
mod spelling;

pub(crate) use class::{Callee, Class, Taped};
pub(crate) use inner::{
    AgendaRequest, ExamineRequest, ExploreRequest, StepRequest, TableRequest, WorkflowRequest,
};
use parser::requests;
use spelling::{json_bodies, json_value, normal, work_of_activity};
use synod_term::Term;

requests! {
    /// A host call of any machine, or of the evaluator.
    enum Request {
        // Facts.
        "find" => Find(goal),
        "handles" => Handles(goal),
        "range" => Range(goal, argument, direction, bounds, limit),
        "count" => Count(goal),
        "more" => More(enumeration),
        "add" => Add(end, fact),
        "take" => Take(goal),
        "take_more" => TakeMore(enumeration),
        "take_all" => TakeAll(goal),
        "take_all" => TakeChosen(goal, verdicts),
        "take_handle" => TakeHandle(handle),
        "take_range" => TakeRange(goal, argument, verb, bounds, limit),
        "table" => Table(request: TableRequest),
        "workflow" => Workflow(request: WorkflowRequest),

        // Transactions and versions.
        "nesting" => Nesting,
        "begin" => Begin(is_fresh),
        "keep" => Keep(level),
        "rollback" => Rollback(level),
        "commit" => Commit,
        "clause_failed" => ClauseFailed,
        "has_conflicted" => HasConflicted,
        "linearizable" => Linearizable,
        "as_of" => AsOf(index),
        "as_of_end" => AsOfEnd,

        // What is committed with the facts.
        "emit" => Emit(event),
        "schedule_event" => ScheduleEvent(when as normal, event),
        "cancel_event" => CancelEvent(event),
        "cancel_event" => CancelEventOf(event, agent),
        "start_activity" => StartActivity(key, work as work_of_activity, options),
        "cancel_activity" => CancelActivity(key),
        "attempted" => Attempted(answer),
        "reply" => Reply(term),
        "refuse" => Refuse(why),

        // What follows the commit.
        "datagram_send" => DatagramSend(to, data),
        "udp_send" => UdpSend(to, term),
        "publish" => Publish(topic, term),
        "send" => Send(agent, term),
        "subscribe" => Subscribe(topic, from_anyone),
        "unsubscribe" => Unsubscribe(topic),
        "after" => After(micros, term),
        "every" => Every(micros, term),
        "cancel" => Cancel(term),
        "watch" => Watch(name, arity, only_others),
        "unwatch" => Unwatch(name, arity),
        "watch_goal" => WatchGoal(goal),
        "unwatch_goal" => UnwatchGoal(goal),
        "capability_later" => CapabilityLater(goal),
        "log" => Log(level, line),

        // Conversions.
        "json_text" => JsonText(json as json_value, text),
        "json_get" => JsonGet(json, path),
        "date_parse" => DateParse(text as normal, format as normal, zone as normal),
        "date_format" => DateFormat(time as normal, format as normal, zone as normal),
        "date_add" => DateAdd(time as normal, amount as normal, zone as normal),
        "date_parts" => DateParts(time as normal, zone as normal, parts as normal),
        "decode" => DecodeCbor(bytes),
        "encode" => EncodeCbor(term),

        // What a run learns of itself and its surroundings.
        "self" => Agent,
        "node" => Node,
        "caller" => Caller,
        "caller_claim" => CallerClaim(path),
        "event_time" => EventTime,
        "time" => Time,
        /// The machine has read a value itself, such as a clock.
        "observed" => Observed(what, value),
        "new_id" => NewId,
        "seed" => Seed,
        "next_seed" => NextSeed(is_spent),
        "own_seed" => OwnSeed,
        "unrecorded" => Unrecorded(what),
        "fate" => Fate(id),
        /// A migration gets the facts to convert, and hands over the new ones.
        "about" => OldFacts(question) if is_named(question, "old_facts"),
        "about" => NewFacts(question) if is_named(question, "new_facts"),
        "about" => About(question),
        "capability" => GroupMembers(goal) if is_named(goal, "group_members"),

        // Other agents and systems.
        "call" => Call(agent, goal, chunk, timeout),
        "call_more" => CallMore(call),
        "call_close" => CallClose(call),
        "call_all" => CallAll(calls, wanted, timeout),
        "udp_request" => CallUdp(scope, term, timeout),
        /// With a further argument, the reply has the final URL.
        "http" => Http(url, options as json_bodies, wants_url @ ..),
        "addresses" => Addresses(host),
        "capability" => Capability(goal),
        "capability" => CapabilityOfFile(goal, file),
        "outside_goal" => OutsideGoal(goal),
        "outside" => BeginOutside(key),
        "outside" => EndOutside(key, goal),
        "other_outside" => OtherOutside,
        "failed_outside" => FailedOutside(ending @ ..),
        "exports_of" => ExportsOf(agent),

        // The main loop of an agent's engine.
        "next" => Next,
        "done" => Done,
        "failed" => Failed,
        "threw" => Threw(text),
        "skipped" => Skipped,
        "lacks_files" => LacksFiles,
        "halt" => Halt(status),
        "inferences" => Inferences,

        // Goals and their answers.
        /// An answer that may not be the last.
        "v" => Values(values @ ..),
        "last" => Last(values),
        "answer" => Answer(is_open, text, bindings, residuals),
        "answer_terms" => AnswerTerms(is_open, names),
        "plain_answer" => PlainAnswer(is_open, names),
        "answer_term" => AnswerTerm(is_open, answer),
        "goal_names" => GoalNames,
        "named" => Named(names),
        "goal_end" => GoalEnd,
        "solves" => SolvesPredicate(name, arity),
        "solves" => SolvesGoal(goal),
        "permit" => Permit(called),
        "has_writer" => HasWriter(called),
        "transact" => Transact,
        "twin" => Twin,
        "slow" => Slow,
        "acts" => Acts,
        "has_permissions" => HasPermissions,

        // Loading.
        "start" => Start,
        "module" => Module(name),
        "remote_imports" => RemoteImports(agent, list @ ..),
        "triggers" => Triggers,
        "checked" => Checked,
        "initializes" => Initializes,
        "prepares" => Prepares,
        "prepared" => Prepared,
        "not_loaded" => NotLoaded,
        "print_loaded" => PrintLoaded(ignored),

        // Declarations.
        "declare" => Declare(name, arity, keys),
        "wants" => Wants(name, arity),
        "columns" => Columns(declaration),
        "read_as" => ReadAs(pattern),
        "subjects" => Subjects(kind, name, arity, positions),
        "export" => Export(name, arity, to, limits, head),
        "engine" => Engine(name),
        "partitions" => Partitions(count),
        "own_rules" => OwnRules(list),
        "own_facts" => OwnFacts(list),
        "migration" => Migration(migration),
        "declare_schedule" => DeclareSchedule(when, event),
        "handler" => Handler(head),
        "mode" => Mode(mode),
        "needs" => Needs,
        "needs" => Need(kind, argument),
        "records" => Records(what),
        "letters" => Letters(which),
        "batch" => Batch(max),
        "datagrams" => Datagrams(ignored),
        "datagram_forms" => DatagramForms(list),
        "events" => Events(list),
        "written" => Written(list),
        "called" => Called(list),

        // Tests.
        "test" => Test,
        "in_test_body" => InTestBody,
        "has_refused" => HasRefused,
        "effects" => Effects,
        "test_states" => Explore(request: ExploreRequest),
        "test_agenda" => TestAgenda(request: AgendaRequest),
        "examine" => Examine(request: ExamineRequest),
        "test_caller" => TestCaller,
        "test_caller" => SetTestCaller(who),
        "test_call" => BeginTestCall,
        "test_call" => TestCall(goal),
        "test_return" => TestReturn(who),
        "test_keyed" => TestKeyed(term),
        "test_violation" => TestViolation,
        "test_check" => TestCheck,
        "test_unrefused" => TestUnrefused,
        "test_given" => TestGiven,
        "evaluated" => Evaluated,
        "copied" => Copied,

        // Explanations.
        "explain" => Explain,
        "locate" => Locate,
        "locate_step" => LocateStep(key, ending),
        "place" => Place,

        // Only in the copy of an engine that explains something.
        "task" => Task,
        "trigger" => Trigger,
        "needs_clauses" => NeedsClauses,
        "step" => Step(step: StepRequest, term @ ..),
        "first" => First(outcome),
        "ended" => Ended(outcome, point),
        "opens" => Opens(path),
        "unsure" => Unsure,
        "undefined" => Undefined,
        "give_up" => GiveUp,
    }
}

fn is_named(term: &Term, name: &str) -> bool {
    term.predicate().is_some_and(|it| it.0 == name)
}
