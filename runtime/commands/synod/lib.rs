//! The program `synod`: its command line, and the capabilities that it is built with.
//!
//! It is a library, since Cargo starts a binary only after all its dependencies are compiled to the end.

mod capabilities;
mod cli;

pub use cli::main;
