//! JSON as Prolog terms.
