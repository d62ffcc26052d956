//! Makes an enum and its parser of a table of requests.

use crate::terms::errors::{self, Ball};
use synod_term::Term;

/// Declares an enum with a variant for each row `"name" => Variant(arguments)`, which may end with a guard. The first row that
/// fits a request counts. A variant borrows its arguments, so parsing allocates nothing, and whoever carries the request out may
/// take them.
///
/// | argument | meaning |
/// |---|---|
/// | `goal` | a term |
/// | `rest @ ..` | all further terms |
/// | `request: Other` | a request of another such enum |
/// | `json as function` | a term that the host interprets, and the function that `adapt` applies to it |
macro_rules! requests {
    ($(#[$doc:meta])* enum $enum:ident {$(
        $(#[$about:meta])*
        $name:literal => $variant:ident
        $(($($field:ident $(@ $rest:tt)? $(: $inner:ident)? $(as $adapt:ident)?),+))?
        $(if $guard:expr)?,
    )+}) => {
        $(#[$doc])*
        pub(crate) enum $enum<'a> {$(
            $(#[$about])*
            $variant $(($(requests!(@type $($rest)? $($inner)?)),+))?,
        )+}

        impl<'a> $enum<'a> {
            /// Returns the request with this name and these arguments, or the error that there is none.
            #[allow(unused_variables, irrefutable_let_patterns, clippy::redundant_at_rest_pattern, reason = "all rows have one form")]
            pub(crate) fn parse(
                name: &str,
                arguments: &'a mut [synod_term::Term],
            ) -> Result<Self, $crate::terms::errors::Ball> {
                let unknown = || $crate::terms::arguments::unknown(name);
                // A row is chosen before its arguments are borrowed, since a guard that fails would not give them back.
                match name {
                    $($name if matches!(&*arguments, [$($($field $(@ $rest)?),+)?] $(if $guard)?) => {
                        let [$($($field $(@ $rest)?),+)?] = arguments else { return Err(unknown()) };
                        Ok(Self::$variant $(($(requests!(@parse $field $($inner)?)),+))?)
                    })+
                    _ => Err(unknown()),
                }
            }

            /// The same for a request that is one term.
            pub(crate) fn read(
                request: &'a mut synod_term::Term,
            ) -> Result<Self, $crate::terms::errors::Ball> {
                let (name, arguments) = $crate::engine::request::parser::split(request)?;
                Self::parse(name, arguments)
            }

            /// Returns its name, for messages and for keys on the tape.
            #[allow(dead_code, reason = "some enums have no message about them")]
            pub(crate) fn name(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => $name,)+
                }
            }

            /// Returns its arguments. A request among them stands for its own.
            pub(crate) fn arguments(&self) -> Vec<&synod_term::Term> {
                let mut all = Vec::new();
                match self {$(
                    Self::$variant $(($($field),+))? => {
                        $($(requests!(@list all $field $($rest)? $($inner)?);)+)?
                    }
                )+}
                all
            }

            /// Brings the arguments from a machine that tells spellings apart into the form that the host expects.
            pub(crate) fn adapt(&mut self) {
                match self {$(
                    Self::$variant $(($($field),+))? => {
                        $($(requests!(@adapt $field $(: $inner)? $(as $adapt)?);)+)?
                    }
                )+}
            }
        }
    };

    (@type) => { &'a mut synod_term::Term };
    (@type ..) => { &'a mut [synod_term::Term] };
    (@type $inner:ident) => { $inner<'a> };

    (@parse $field:ident) => { $field };
    (@parse $field:ident $inner:ident) => { $inner::read($field)? };

    (@list $all:ident $field:ident) => { $all.push(&**$field) };
    (@list $all:ident $field:ident ..) => { $all.extend($field.iter()) };
    (@list $all:ident $field:ident $inner:ident) => { $all.extend($field.arguments()) };

    (@adapt $field:ident) => { let _ = $field; };
    (@adapt $field:ident : $inner:ident) => { $field.adapt() };
    (@adapt $field:ident as $adapt:ident) => { $adapt($field) };
}
pub(super) use requests;

/// Returns the name and the arguments of a request.
pub(super) fn split(request: &mut Term) -> Result<(&str, &mut [Term]), Ball> {
    match request {
        Term::Compound(name, arguments) => Ok((name, arguments)),
        Term::Atom(name) => Ok((name, &mut [])),
        other => Err(errors::system(format!("not a request: {other}"))),
    }
}
