//! The flags `--as` and `--claim`, by which an administrator acts as a user.

use clap::Args;
use serde_json::Value;
use synod_api::ActAs;
use synod_cli::{by_name, units};

#[derive(Clone, Debug, Args)]
pub(crate) struct UserArgs {
    /// Act as this user, whom the program sees in caller(user(Name)); only for administrators, and logged
    #[arg(long = "as", value_name = "NAME")]
    user: Option<String>,
    /// Give that user a claim with a text value, or with any value as NAME:=JSON; may be repeated
    #[arg(long, value_name = "NAME=TEXT", requires = "user", value_parser = units::claim)]
    claim: Vec<(String, Value)>,
}

impl UserArgs {
    pub(crate) fn into_request(self) -> Option<ActAs> {
        let claims = by_name("--claim", self.claim).into_iter().collect();
        self.user.map(|user| ActAs { user, claims })
    }
}
