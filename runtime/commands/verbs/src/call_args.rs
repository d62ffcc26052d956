//! The flags that select writes by the call that made them.

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use synod_api::CallFilter;

#[derive(Clone, Debug, Args)]
pub(crate) struct CallArgs {
    /// Show only what calls of this predicate wrote, such as add/2 or add
    #[arg(long, value_name = "NAME[/ARITY]", value_parser = NonEmptyStringValueParser::new())]
    call: Option<String>,
    /// Show only what this caller wrote, such as ann, 'user(ann)', 'agent(door)' or local
    #[arg(long, value_name = "WHO", value_parser = NonEmptyStringValueParser::new())]
    caller: Option<String>,
}

impl CallArgs {
    pub(crate) fn filter(&self) -> CallFilter {
        CallFilter { call: self.call.clone(), caller: self.caller.clone() }
    }
}
