//! Prints lines of an agent's log, as the output of its program or as a log.

use synod_api::rfc3339;
use synod_api::{LogLine, Problem};
use synod_cli::{Failure, Out, format_problem, say};

/// Prints the output of the program to stdout, other lines to stderr. Lines from before `begins` belong to an earlier
/// run and are skipped. A line without a time is about the log itself.
pub fn print_output(out: &mut Out, line: &LogLine, begins: u64) -> Result<(), Failure> {
    if line.time != 0 && line.time < begins {
        return Ok(());
    }
    if out.is_json() {
        return out.json(line);
    }
    match line.level.as_str() {
        "output" => out.line(&line.text),
        "stderr" => {
            say(format_args!("{}", line.text));
            Ok(())
        }
        level => {
            let text = line.report.as_ref().unwrap_or(&line.text);
            text.split('\n').for_each(|part| say(format_args!("[{level}] {part}")));
            Ok(())
        }
    }
}

/// Prints the warnings about a loaded program to stderr.
pub fn print_warnings(warnings: &[Problem]) {
    warnings.iter().for_each(|warning| say(format_args!("{}", format_problem(warning))));
}

/// Prints a line with time and level: `2025-01-31T09:30:00.000123Z warning TEXT`.
pub(crate) fn print_log(out: &mut Out, line: &LogLine) -> Result<(), Failure> {
    if out.is_json() {
        return out.json(line);
    }
    out.line(format_args!(
        "{} {:7} {}",
        rfc3339::format(line.time),
        line.level,
        line.report.as_ref().unwrap_or(&line.text)
    ))
}
