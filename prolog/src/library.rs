//! The Prolog texts of `prolog/lib`. What is below `scryer` or `swi` there is for that machine alone, and the rest for both.

/// Joins the texts of files, given by folder.
macro_rules! text {
    ($($folder:literal: $($name:literal)+);+) => {
        concat!($($(include_str!(concat!("../lib/", $folder, "/", $name, ".pl"))),+),+)
    };
}

/// The name and the text of a module that is one file.
macro_rules! module {
    ($folder:literal, $name:literal) => {
        ($name, text!($folder: $name))
    };
}

/// The text of `library(synod)`: one module, whose portable files are followed by those of a machine.
macro_rules! synod {
    ($($own:tt)+) => {
        text!(
            "synod": "module" "declarations" "exports" "transactions" "ranges" "invariants" "migrations" "outside" "events" "replies"
                "remote" "udp" "timers" "schedules" "dates" "activities" "workflows" "http" "json" "ids" "places" "networks" "groups" "blobs";
            $($own)+
        )
    };
}

/// The text of `library(synod_workflow)`, in the same way.
macro_rules! workflow {
    ($($own:tt)*) => {
        text!(
            "workflow": "module" "slots" "solve" "words" "choices" "frames" "branches" "waits" "joins" "stopping" "losers"
                "parking" "tasks" "signals" "mail" "links" "cycles" "runs" $($own)*
        )
    };
}

/// The text of `library(synod_test)`, in the same way.
macro_rules! testing {
    ($machine:literal) => {
        text!(".": "synod_test"; "test": "workflows" "explore" "actors" "orders" "steps" "report" "examine"; $machine: "synod_test")
    };
}

/// Scryer's `library(synod)`.
pub const SYNOD: &str = synod!("scryer/synod": "expansions" "facts" "sources" "hooks");

/// What SWI-Prolog loads first.
pub(crate) const SWI_BOOT: &str = text!("swi": "synod_boot");

/// The libraries that it then finds by their names.
pub(crate) const FOR_SWI: &[(&str, &str)] = &[
    module!(".", "cbor"),
    ("synod", synod!("swi/synod": "sources")),
    ("synod_test", testing!("swi")),
    ("synod_explain", text!(".": "synod_explain"; "swi": "synod_explain")),
    ("synod_counters", text!(".": "synod_counters"; "swi": "synod_counters")),
    ("synod_workflow", workflow!(; "swi": "synod_workflow")),
    module!("swi", "synod_answers"),
    module!("swi", "synod_calls"),
    module!("swi", "synod_chance"),
    module!("swi", "synod_changes"),
    module!("swi", "synod_check"),
    module!("swi", "synod_engine"),
    module!("swi", "synod_facts"),
    module!("swi", "synod_goals"),
    module!("swi", "synod_host"),
    module!("swi", "synod_loader"),
    module!("swi", "synod_names"),
    module!("swi", "synod_overrides"),
    module!("swi", "synod_printing"),
    module!("swi", "synod_problems"),
    module!("swi", "synod_program"),
    module!("swi", "synod_remote"),
    module!("swi", "synod_system"),
    module!("swi", "synod_table_order"),
    module!("swi", "synod_tables"),
];

/// The text of `library(swi)`.
pub(crate) const SWI: &str = text!(
    "scryer/swi": "module" "lists" "apply" "text" "chars" "format" "write" "terms" "listing" "expand"
);

/// Synod's libraries, each after those that it imports, since `use_module(library(N))` finds a module that was loaded
/// under that name. A library's hooks in the loader apply to all that follow it.
pub const AT_BOOT: &[(&str, &str)] = &[
    module!("scryer/workarounds", "synod_normal"),
    module!("scryer", "synod_program"),
    module!("scryer/workarounds", "synod_rules"),
    module!("scryer/workarounds", "synod_terms"),
    module!("scryer", "synod_host"),
    module!("scryer", "synod_copies"),
    // Modules for copies of facts. They define nothing else that a fact's name could clash with.
    ("synod_copy", ":- module(synod_copy, [])."),
    ("synod_single", ":- module(synod_single, [])."),
    ("synod_keyed", ":- module(synod_keyed, [])."),
    ("synod_text", ":- module(synod_text, [])."),
    module!("scryer", "synod_printing"),
    module!("scryer/workarounds", "synod_resumable"),
    module!("scryer/workarounds", "synod_tables"),
    module!("scryer", "synod_system"),
    ("synod_counters", text!(".": "synod_counters"; "scryer": "synod_counters")),
    module!(".", "cbor"),
    module!("scryer/check", "synod_directives"),
    module!("scryer/check", "synod_dialect"),
    module!("scryer/check", "synod_calls"),
    module!("scryer/check", "synod_operators"),
    module!("scryer/check", "synod_imports"),
    module!("scryer/check", "synod_source"),
    module!("scryer/workarounds", "synod_control"),
    module!("scryer/check", "synod_conditional"),
    module!("scryer/check", "synod_changes"),
    module!("scryer/check", "synod_own"),
    module!("scryer/check", "synod_clauses"),
    module!("scryer/check", "synod_remote"),
    module!("scryer/check", "synod_check"),
    module!("scryer/check", "synod_culprit"),
    module!("scryer/check", "synod_writes"),
    module!("scryer/check", "synod_unknown"),
    module!("scryer/check", "synod_warnings"),
    module!("scryer", "synod_trial"),
    module!("scryer", "synod_engine"),
    module!("scryer", "synod_names"),
    module!("scryer/workarounds", "synod_numbers"),
    module!("scryer/workarounds", "synod_dynamic"),
    module!("scryer", "synod_numerals"),
    module!("scryer", "synod_width"),
    module!("scryer/workarounds", "synod_quotes"),
    module!("scryer/workarounds", "synod_repairs"),
    module!("scryer/workarounds", "synod_guards"),
    ("synod", SYNOD),
    module!("scryer/workarounds", "synod_loader"),
];

/// The libraries that are loaded when a program needs them.
pub(crate) const ON_DEMAND: &[(&str, &str)] = &[
    ("swi", SWI),
    module!("scryer", "dcg_basics"),
    ("synod_explain", text!(".": "synod_explain"; "scryer": "rereading" "synod_explain")),
    ("synod_workflow", workflow!(; "scryer": "rereading" "synod_workflow")),
    module!("scryer", "synod_http_open"),
    module!("scryer", "synod_listing"),
    module!("scryer", "synod_shadows"),
    module!("scryer/workarounds", "synod_negation"),
    module!("scryer/workarounds", "synod_tabling"),
    module!("scryer/workarounds", "when"),
    ("synod_test", testing!("scryer")),
];

/// A library of Scryer's evaluator.
pub(crate) struct Evaluated {
    pub(crate) name: &'static str,
    /// Clauses that the machine runs, too.
    pub(crate) shared: &'static str,
    /// Those of the predicates that the evaluator has in another way.
    pub(crate) own: &'static str,
}

/// The libraries that the evaluator always has. All see the first.
pub(crate) const EVALUATED: &[Evaluated] = &[
    Evaluated { name: "system", shared: "", own: text!("scryer/evaluator": "system") },
    Evaluated {
        name: "synod",
        shared: text!(
            "synod": "declarations" "exports" "transactions" "ranges" "events" "replies" "udp" "timers" "schedules" "dates"
                "activities" "workflows" "json" "ids" "places" "networks" "groups"
        ),
        own: "",
    },
    Evaluated { name: "cbor", shared: text!(".": "cbor"), own: "" },
    Evaluated {
        name: "synod_terms",
        shared: text!("scryer/workarounds": "synod_terms"),
        own: text!("scryer/evaluator": "synod_terms"),
    },
];

/// The one that it has for a program with workflows.
pub(crate) const EVALUATED_WORKFLOW: &Evaluated = &Evaluated {
    name: "synod_workflow",
    shared: workflow!(),
    own: text!("scryer/evaluator": "synod_workflow"),
};

/// What it has in another way of Scryer's `library(lambda)`.
pub(crate) const EVALUATED_LAMBDA: &str = text!("scryer/evaluator": "lambda");

/// Those that it has for a program with `library(swi)`.
pub(crate) const EVALUATED_SWI: &[Evaluated] = &[
    Evaluated {
        name: "swi",
        shared: text!("scryer/swi": "lists" "apply" "text" "chars" "format" "write" "terms" "expand"),
        own: text!("scryer/evaluator": "swi"),
    },
    Evaluated { name: "swi_goals", shared: "", own: text!("scryer/evaluator": "swi_goals") },
    Evaluated { name: "synod_numerals", shared: text!("scryer": "synod_numerals"), own: "" },
];

/// The libraries of the engine and their exports.
pub(crate) const EXPORTS: &str = include_str!("../lib/scryer/libraries.txt");

/// Whether a line of an engine's standard error is the warning of `warn_of_order/2` in library(synod_terms), or the
/// evaluator's. That module does not use the host, so it sends no frame.
pub fn warns_of_order(line: &str) -> bool {
    line.contains("as all floats are before all integers")
}
