//! Whose terms, term order and arithmetic a program has.

/// The Prolog that the solver has to agree with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    /// Scryer Prolog.
    #[default]
    Scryer,
    /// Scryer Prolog with `library(swi)`: Scryer's terms, and arithmetic that is partly SWI-Prolog's.
    ScryerSwi,
    /// SWI-Prolog, with its default flags.
    Swi,
    /// What invariants and key rules meant in Synod 0.2 and 0.3, on either engine. Those that are stored keep this meaning.
    Legacy,
}
