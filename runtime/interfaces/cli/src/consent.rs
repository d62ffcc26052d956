//! Asks the person at the terminal whether to go on.

use crate::Failure;
use std::io::{BufRead, IsTerminal, Write, stderr, stdin, stdout};

/// Whether somebody could see a question and answer it.
pub fn is_attended() -> bool {
    stdin().is_terminal() && stdout().is_terminal() && stderr().is_terminal()
}

/// Asks a question. Anything but yes is no. Blocks.
pub fn agrees(question: &str) -> Result<bool, Failure> {
    let mut stderr = stderr();
    let _ = write!(stderr, "{question} [y/N] ").and_then(|()| stderr.flush());
    let mut line = String::new();
    stdin().lock().read_line(&mut line).map_err(|e| Failure::error(format!("stdin: {e}")))?;
    Ok(matches!(&*line.trim().to_lowercase(), "y" | "yes"))
}

/// Asks if somebody can answer, and fails with `refusal` unless they agree. A script agrees by `--yes`, and is told so. Blocks.
pub fn require(question: &str, refusal: &str) -> Result<(), Failure> {
    match is_attended() {
        true if agrees(question)? => Ok(()),
        true => Err(Failure::error(refusal)),
        false => Err(Failure::error(format!("{refusal}. To go ahead anyway, add --yes"))),
    }
}
