//! Finds the SWI-Prolog of this host, and its packs. The node does so, since engines have no environment.

use crate::frame::Swi;
use std::env;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// 9.0.0, as SWI-Prolog numbers its versions.
const MIN_VERSION: u32 = 90_000;

/// To ask `swipl` takes as long as to start an engine. A failure is not kept: it may be installed at any time.
static FOUND: Mutex<Option<Swi>> = Mutex::new(None);

/// Why SWI-Prolog cannot run a program here.
#[derive(Debug, thiserror::Error)]
pub enum NoSwi {
    /// There is no installation that can be used.
    #[error(
        "the engine swi needs SWI-Prolog 9 or later, and {0}: `sudo apt install swi-prolog-nox` or `conda install -c \
         conda-forge swi-prolog` installs it, and SYNOD_SWIPL names a swipl that is not in the node's PATH"
    )]
    Unusable(String),
    /// No installed pack has this name.
    #[error(
        "the pack {0} is not installed for this user: `swipl -g 'pack_install({0})' -t halt` installs it, or give \
         --allow-pack the path of its folder"
    )]
    NoPack(String),
    /// This path is not that of a pack.
    #[error("{0} is not a pack: give the absolute path of a folder that has pack.pl")]
    NoPackFolder(String),
}

/// The environment variable that names `swipl`.
pub const VARIABLE: &str = "SYNOD_SWIPL";

/// Returns the installation, without packs. Blocks.
pub fn find() -> Result<Swi, NoSwi> {
    let found = || FOUND.lock().unwrap_or_else(PoisonError::into_inner);
    // An upgrade removes the file, whose name has the version.
    if let Some(swi) = found().clone().filter(|swi| Path::new(&swi.library).exists()) {
        return Ok(swi);
    }
    let program = env::var_os(VARIABLE).filter(|it| !it.is_empty());
    let program = PathBuf::from(program.unwrap_or_else(|| "swipl".into()));
    let asked = match Command::new(&program).arg("--dump-runtime-variables").output() {
        Ok(output) => of_variables(&String::from_utf8_lossy(&output.stdout)),
        Err(e) if e.kind() == ErrorKind::NotFound => Err("is not installed".to_owned()),
        Err(e) => Err(format!("cannot be run ({e})")),
    };
    let swi = asked.map_err(|why| NoSwi::Unusable(format!("{} {why}", program.display())))?;
    *found() = Some(swi.clone());
    Ok(swi)
}

/// Grants packs, each by its name or the absolute path of its folder. Blocks.
pub fn with_packs(swi: Swi, packs: &[String]) -> Result<Swi, NoSwi> {
    let pack_at =
        |path: &Path| real(path).filter(|_| path.is_absolute() && path.join("pack.pl").is_file());
    let find = |pack: &String| match pack.contains('/') {
        true => pack_at(Path::new(pack)).ok_or_else(|| NoSwi::NoPackFolder(pack.clone())),
        false => {
            let found = pack_folders(&swi).iter().find_map(|all| pack_at(&all.join(pack)));
            found.ok_or_else(|| NoSwi::NoPack(pack.clone()))
        }
    };
    Ok(Swi { packs: packs.iter().map(find).collect::<Result<_, _>>()?, ..swi })
}

/// Returns the folders into which `pack_install/1` puts packs.
fn pack_folders(swi: &Swi) -> Vec<PathBuf> {
    let paths = |name: &str| {
        let value = env::var_os(name).filter(|value| !value.is_empty())?;
        Some(env::split_paths(&value).collect::<Vec<_>>())
    };
    let own = paths("XDG_DATA_HOME").into_iter().flatten();
    let own = own.chain(env::home_dir().map(|home| home.join(".local/share")));
    let common = paths("XDG_DATA_DIRS")
        .unwrap_or_else(|| vec!["/usr/local/share".into(), "/usr/share".into()]);
    let mut all = paths("SWIPL_PACK_PATH").unwrap_or_default();
    all.extend(own.chain(common).map(|data| data.join("swi-prolog/pack")));
    all.push(Path::new(&swi.home).join("pack"));
    all
}

fn of_variables(text: &str) -> Result<Swi, String> {
    let value = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix("=\""));
        line?.strip_suffix("\";")
    };
    let version = value("PLVERSION").and_then(|version| version.parse::<u32>().ok());
    let version = version.ok_or("does not answer as SWI-Prolog does")?;
    if version < MIN_VERSION {
        return Err(format!("is version {}.{}", version / 10_000, version / 100 % 100));
    }
    let path = |name: &str| real(Path::new(value(name)?));
    Ok(Swi {
        library: path("PLLIBSWIPL").ok_or("has no shared library")?,
        home: path("PLBASE").ok_or("lacks its folder of libraries")?,
        packs: Vec::new(),
    })
}

/// The sandbox needs paths without links and `..`, which those of conda have.
fn real(path: &Path) -> Option<String> {
    path.canonicalize().ok()?.into_os_string().into_string().ok()
}
