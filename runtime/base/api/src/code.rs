//! The codes of errors, each with its HTTP status (RFC 9110, section 15). `docs/reference/api.md` says what they mean.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

macro_rules! codes {
    ($($code:ident $name:literal $status:literal,)*) => {
        /// What programs know an error by.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        pub enum Code {
            $(
                #[doc = concat!("Status ", $status, ".")]
                #[serde(rename = $name)]
                $code,
            )*
            /// A code of a newer node.
            #[serde(untagged)]
            Other(String),
        }

        impl Code {
            /// The codes of this build.
            pub const ALL: &[Self] = &[$(Self::$code),*];

            /// Its name in answers.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$code => $name,)*
                    Self::Other(name) => name,
                }
            }

            /// Its HTTP status.
            pub fn status(&self) -> u16 {
                match self {
                    $(Self::$code => $status,)*
                    Self::Other(_) => 500,
                }
            }
        }
    };
}

codes! {
    BadRequest "bad_request" 400,
    Syntax "syntax" 400,
    Program "program" 400,
    Name "name" 400,
    Multicast "multicast" 400,
    Ticket "ticket" 400,
    Understood "understood" 400,
    Address "address" 400,
    Unauthorized "unauthorized" 401,
    Forbidden "forbidden" 403,
    NotFound "not_found" 404,
    BadMethod "bad_method" 405,
    Slow "slow" 408,
    Refused "refused" 409,
    Exists "exists" 409,
    Ambiguous "ambiguous" 409,
    NotClaimed "not_claimed" 409,
    Stopped "stopped" 409,
    Local "local" 409,
    Quorum "quorum" 409,
    Observer "observer" 409,
    Recovered "recovered" 409,
    Removed "removed" 410,
    TooLarge "too_large" 413,
    Misdirected "misdirected" 421,
    Threw "threw" 422,
    Halted "halted" 422,
    Engine "engine" 422,
    Net "net" 500,
    Disk "disk" 500,
    Damaged "damaged" 500,
    Internal "internal" 500,
    Join "join" 502,
    Unreachable "unreachable" 502,
    Busy "busy" 503,
    Stopping "stopping" 503,
    NoQuorum "no_quorum" 503,
    Behind "behind" 503,
    Rebuilding "rebuilding" 503,
    Unknown "unknown" 504,
    Full "full" 507,
}

impl Code {
    /// Returns the code of this name, if this build has it.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|code| code.as_str() == name).cloned()
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn a_code_is_its_name_in_json_also_one_of_a_newer_node() {
        for (code, name) in [(Code::NoQuorum, "no_quorum"), (Code::Other("news".into()), "news")] {
            assert_eq!(json!(code), name);
            assert_eq!(from_value::<Code>(json!(name)).unwrap(), code);
        }
    }
}
