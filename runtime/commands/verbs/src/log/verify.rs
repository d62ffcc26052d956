//! `synod log verify`.

use super::source::spaces;
use clap::Args;
use std::fs::File;
use std::path::{Path, PathBuf};
use synod_cli::{Failure, Global, Out, Progress, Verdict, say};
use synod_net::verify::{SignedBy, Verified, VerifiedExport, verify, verify_export};

/// Check the integrity of the logs on disk, or of an export
///
/// Also checks snapshots and tables of facts. Needs no node. Exits with 0 if everything is intact. Otherwise prints the
/// index and location of the damage, and exits with 1.
///
/// An export is intact if nothing in it was changed, reordered, removed or truncated. The command also shows which
/// voters have signed the export, and up to which index. Without signatures, the writer of an export could have forged
/// it.
#[derive(Debug, Args)]
pub(crate) struct Verify {
    /// Name or folder of a space, or an exported log [default: all spaces in the data folder]
    path: Option<PathBuf>,
}

impl Verify {
    pub(super) fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let mut out = global.out().for_verdict();
        let of_space = |name: &PathBuf| Some(global.data().ok()?.join("spaces").join(name));
        let named = self.path.as_ref().filter(|path| !path.exists()).and_then(of_space);
        let path = named.filter(|folder| folder.is_dir()).or(self.path);
        if let Some(path) = path.as_ref().filter(|path| !path.is_dir()) {
            return export(path, &mut out);
        }
        let folders = match path {
            Some(path) => vec![path],
            None => spaces(&global.data()?)?,
        };
        let mut verdict = Verdict::Yes;
        for folder in folders {
            match verify(&folder) {
                Ok(verified) if out.is_json() => out.json(&verified)?,
                Ok(verified) => print(&mut out, &verified)?,
                Err(wrong) => {
                    let space = folder.file_name().unwrap_or(folder.as_os_str()).display();
                    say(format_args!("synod: space {space}: {wrong}"));
                    verdict = Verdict::No;
                }
            }
        }
        Ok(verdict)
    }
}

fn export(path: &Path, out: &mut Out) -> Result<Verdict, Failure> {
    let file = File::open(path).map_err(|e| Failure::error(format!("{}: {e}", path.display())))?;
    let mut progress = Progress::new("verifying");
    let verified = verify_export(file, |index| progress.at(index));
    progress.clear();
    let verified = match verified {
        Ok(verified) => verified,
        Err(wrong) => {
            say(format_args!("synod: {}: {wrong}", path.display()));
            return Ok(Verdict::No);
        }
    };
    if out.is_json() {
        out.json(&verified)?;
        return Ok(Verdict::Yes);
    }
    let VerifiedExport { space, first, last, chain, signed, forged, .. } = verified;
    let file = path.display();
    if let Some(forged) = forged {
        say(format_args!(
            "synod: {file}: {forged}: it was changed by someone without the voters' keys"
        ));
        return Ok(Verdict::No);
    }
    let signed = describe_signatures(signed.as_ref(), last);
    out.line(format_args!(
        "{file}: whole; {space}, index {first} to {last}, chain {chain}; {signed}"
    ))?;
    Ok(Verdict::Yes)
}

/// Says how far voters have signed a log that ends at `last`.
fn describe_signatures(signed: Option<&SignedBy>, last: u64) -> String {
    let Some(SignedBy { index, by, are_voters, .. }) = signed else {
        return "the end is not signed".to_owned();
    };
    let mut text = format!("signed up to index {index} by {}", by.join(", "));
    if !are_voters {
        text += " (whether they were voters is told by what is left out before)";
    }
    match last - index {
        0 => text,
        1 => text + "; the command behind that is not",
        behind => text + &format!("; the {behind} commands behind that are not"),
    }
}

fn print(out: &mut Out, verified: &Verified) -> Result<(), Failure> {
    let Verified { space, entries, commands, chain, snapshots, signed, closed, torn, .. } =
        verified;
    out.line(format!(
        "{space}: whole; index {commands}, {entries} entries, {} snapshots, chain {chain}; {}",
        snapshots.len(),
        describe_signatures(signed.as_ref(), *commands)
    ))?;
    match torn {
        Some(torn) => out.line(format!(
            "{space}: {torn}, as a crash leaves them: the next start cuts them off. If nothing has \
             crashed, the end of the log was damaged"
        )),
        None if *closed => Ok(()),
        None => out.line(format!("{space}: not closed in order: a node runs on it, or was killed")),
    }
}
