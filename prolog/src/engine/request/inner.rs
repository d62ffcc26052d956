//! The requests that are the argument of another, which names the part of the host that they are for.

use super::parser::requests;

requests! {
    /// The argument of `table/1`.
    enum TableRequest {
        // For those who have the host complete their tables.
        "call" => Call(goal),
        "solver_call" => SolverCall(goal),
        "next" => Next,
        "solver_next" => SolverNext,
        "run" => Run,
        "answer" => Answer(id, answer),
        "wait" => Wait(id, rest @ ..),
        "clauses" => Clauses(id, clauses),
        "answers" => Answers(id, from),
        "depth" => Depth,
        "abandon" => Abandon(id),
        "abandon_from" => AbandonFrom(depth),
        "drop" => Drop,

        // For a machine that completes its own.
        "rules" => Rules(tabled, clauses, opaque),
        "enter" => Enter(depth, component, has_tables, goal @ ..),
        "leave" => Leave(depth, answers @ ..),

        "abolish" => Abolish,
        "defines" => Defines(name, arity),
        "changed" => Changed,
        "counters" => Counters,
    }
}

requests! {
    /// The argument of `workflow/1`.
    enum WorkflowRequest {
        // Loading.
        "is_declared" => IsDeclared,
        "declare" => Declare(module, predicates),
        "rule" => Rule(module, head, body, file, line),
        "defined" => Defined(module, predicate),
        "opaque" => Opaque(module, predicate),
        "exports" => Exports(module, predicates),
        "meta" => Meta(modes),
        "compile" => Compile(module, is_test),

        // What the interpreter asks about the program and the run.
        "module" => Module,
        "is_loaded" => IsLoaded,
        "is_own" => IsOwn(agent, what),
        "kind" => Kind(module, name, arity),
        "is_local" => IsLocal(name, arity),
        "rules" => Rules(module, name, arity),
        "handlers" => Handlers,
        "is_current" => IsCurrent,
        "is_fifth" => IsFifth,
        "may_compensate" => MayCompensate(rest),
        "has_holder" => HasHolder,
        "time" => Time,
        "locates" => Locates,
        "may_start" => MayStart(key, goal),
        "may_link" => MayLink(one, other),
        "warn" => Warn(how, key, ending),

        // Conversions.
        "digest" => Digest(term),
        "long_digest" => LongDigest(term),
        "fits" => Fits(term),
        "shown" => Shown(goal),

        // The mail of the running transaction.
        "stamp" => Stamp(key),
        "remember" => Remember(key, kind, term),
        "recall" => Recall(key, kind),

        // Steps, and the search for discarded choices.
        "begin_trigger" => BeginTrigger,
        "end_trigger" => EndTrigger,
        "spend" => Spend,
        "step" => Step(key, trace),
        "running_key" => RunningKey,
        "keep" => Keep(level),
        "undo" => Undo(level),
        "begin_search" => BeginSearch(prints),
        "searched" => Searched,
        "has_changed" => HasChanged(read),
        "undo_search" => UndoSearch,
        "end_search" => EndSearch,

        // Slots.
        "first" => First(key, slot, pattern),
        "whole" => Whole(key, slot, pattern),
        "values" => Values(key, slot, max),
        "count" => Count(key, slot, pattern),
        "owed_by" => OwedBy(key, id),
        "runs" => Runs(key),
        "more_runs" => MoreRuns(enumeration),
        "take" => Take(key, slot, pattern),
        "clear" => Clear(key, slot),
        "purge" => Purge(key, slot, pattern),
        "add" => Add(end, key, slot, value),
        "queue" => Queue(key, slot, goals, size),
        "keep_cause" => KeepCause(key),
        "record" => Record(key, place, what, outcome),
    }
}

requests! {
    /// The argument of `test_states/1`, by which `explore/2` moves between the states of a test.
    enum ExploreRequest {
        "begin" => Begin(max_states, seconds),
        "visit" => Visit(key),
        "describe" => Describe(term),
        "next" => Next,
        "restore" => Restore,
        "step" => Step,
        "reads" => Reads(effect),
        "count" => Count(what),
        "counts" => Counts,
        "end" => End,

        // Which actors are independent.
        "group" => Group(actor),
        "join" => Join(one, other),
        "used_by" => UsedBy(actor),
        "used_always" => UsedAlways,
        "used_finally" => UsedFinally,
        "fact_orders" => FactOrders,
        "next_fact_order" => NextFactOrder,
        "join_authors" => JoinAuthors,
    }
}

requests! {
    /// The argument of `test_agenda/1`, for the virtual clock of a test.
    enum AgendaRequest {
        "after" => After(seconds),
        "next" => Next(until),
        "broadcast" => Broadcast,
        "wake" => Wake,
        "pending" => Pending,
        "conditions" => Conditions,
        "entries" => Entries,
        "take" => Take(wanted, time),
        "reads_clock" => ReadsClock,
        "index" => Index,
    }
}

requests! {
    /// The argument of `examine/1`, for the second run of a test.
    enum ExamineRequest {
        "places" => Places,
        "overrun" => Overrun,
        "trace" => Trace(only),
        "preview" => Preview,
        "is_own" => IsOwn(name, arity),
        "end" => End,
    }
}

requests! {
    /// A step of the interpreter that explains a goal or a handler.
    enum StepRequest {
        "call" => Call(at, kind, goal, name, arity),
        "enter" => Enter(call, file, line),
        "exit" => Exit(call, body, goal),
        "none" => NoAnswer(call),
        "taken" => Taken(call),
        "answer" => Answer(point),
        "redo" => Redo(call),
        "threw" => Threw(call),
    }
}
