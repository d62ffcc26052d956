//! `synod example [NAME]` and `synod new NAME`: programs to start from.

use clap::Args;
use std::fs::{OpenOptions, create_dir};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use synod_api::hex::hex;
use synod_cli::{Failure, Global, Table, Verb, Verdict};
use synod_store::folder::random_key;

/// The examples: their files, each with its text.
const EXAMPLES: [(&str, &[(&str, &str)]); 17] = [
    (
        "hello",
        &[
            ("hello.pl", include_str!("../../../../examples/hello.pl")),
            ("hello_test.pl", include_str!("../../../../examples/hello_test.pl")),
        ],
    ),
    (
        "chain",
        &[
            ("rates.pl", include_str!("../../../../examples/chain/rates.pl")),
            ("rates_test.pl", include_str!("../../../../examples/chain/rates_test.pl")),
            ("shop.pl", include_str!("../../../../examples/chain/shop.pl")),
            ("sender.c", include_str!("../../../../examples/chain/sender.c")),
            ("node.toml", include_str!("../../../../examples/chain/node.toml")),
            ("run", include_str!("../../../../examples/chain/run")),
            ("stage.sh", include_str!("../../../../examples/chain/stage.sh")),
        ],
    ),
    (
        "counter",
        &[
            ("counter.pl", include_str!("../../../../examples/counter.pl")),
            ("counter_test.pl", include_str!("../../../../examples/counter_test.pl")),
        ],
    ),
    (
        "bank",
        &[
            ("bank.pl", include_str!("../../../../examples/bank.pl")),
            ("bank_test.pl", include_str!("../../../../examples/bank_test.pl")),
        ],
    ),
    (
        "meters",
        &[
            ("meters.pl", include_str!("../../../../examples/meters.pl")),
            ("meters_test.pl", include_str!("../../../../examples/meters_test.pl")),
        ],
    ),
    ("words", &[("words.pl", include_str!("../../../../examples/words.pl"))]),
    (
        "orders",
        &[
            ("orders.pl", include_str!("../../../../examples/orders.pl")),
            ("orders_test.pl", include_str!("../../../../examples/orders_test.pl")),
            ("provider.py", include_str!("../../../../examples/provider.py")),
        ],
    ),
    (
        "trip",
        &[
            ("trip.pl", include_str!("../../../../examples/trip.pl")),
            ("trip_test.pl", include_str!("../../../../examples/trip_test.pl")),
            ("agency.py", include_str!("../../../../examples/agency.py")),
        ],
    ),
    (
        "devices",
        &[
            ("devices.pl", include_str!("../../../../examples/devices.pl")),
            ("devices_test.pl", include_str!("../../../../examples/devices_test.pl")),
        ],
    ),
    (
        "numbers",
        &[
            ("numbers.pl", include_str!("../../../../examples/numbers.pl")),
            ("numbers_test.pl", include_str!("../../../../examples/numbers_test.pl")),
        ],
    ),
    (
        "accounts",
        &[
            ("after.pl", include_str!("../../../../examples/accounts/after.pl")),
            ("after_test.pl", include_str!("../../../../examples/accounts/after_test.pl")),
            ("before.pl", include_str!("../../../../examples/accounts/before.pl")),
            ("before_test.pl", include_str!("../../../../examples/accounts/before_test.pl")),
        ],
    ),
    (
        "permissions",
        &[
            ("permissions.pl", include_str!("../../../../examples/permissions.pl")),
            ("permissions_test.pl", include_str!("../../../../examples/permissions_test.pl")),
        ],
    ),
    (
        "scheduler",
        &[
            ("scheduler.pl", include_str!("../../../../examples/scheduler.pl")),
            ("scheduler_test.pl", include_str!("../../../../examples/scheduler_test.pl")),
        ],
    ),
    (
        "tracker",
        &[
            ("tracker.pl", include_str!("../../../../examples/tracker.pl")),
            ("tracker_test.pl", include_str!("../../../../examples/tracker_test.pl")),
        ],
    ),
    (
        "webhooks",
        &[
            ("webhooks.pl", include_str!("../../../../examples/webhooks.pl")),
            ("webhooks_test.pl", include_str!("../../../../examples/webhooks_test.pl")),
        ],
    ),
    (
        "library",
        &[
            ("library.pl", include_str!("../../../../examples/library/library.pl")),
            ("library_test.pl", include_str!("../../../../examples/library/library_test.pl")),
            ("reader.pl", include_str!("../../../../examples/library/reader.pl")),
        ],
    ),
    (
        "prices",
        &[
            ("prices.pl", include_str!("../../../../examples/prices/prices.pl")),
            ("prices_test.pl", include_str!("../../../../examples/prices/prices_test.pl")),
            ("sender.pl", include_str!("../../../../examples/prices/sender.pl")),
        ],
    ),
];

/// What `synod new` writes. `@NAME@` becomes the program's name.
const PROGRAM: &str = include_str!("new.pl");
const TESTS: &str = include_str!("new_test.pl");
const PROJECT: &str = include_str!("new.toml");

/// What `--web` writes, in a folder of that name.
const WEB: [(&str, &str); 7] = [
    ("@NAME@.pl", include_str!("new_web/app.pl")),
    ("@NAME@_test.pl", include_str!("new_web/app_test.pl")),
    ("synod.toml", include_str!("new_web/synod.toml")),
    (".gitignore", "*.secret\n"),
    ("web/index.html", include_str!("new_web/index.html")),
    ("web/app.js", include_str!("new_web/app.js")),
    ("web/app.css", include_str!("new_web/app.css")),
];

/// The verb `example`.
pub static EXAMPLE: Verb = Verb {
    path: &["example"],
    command: || Example::augment_args(clap::Command::new("example")),
    run: |given, global| Verb::parse::<Example>(given)?.run(global),
    examples: &[("example", &["synod example", "synod example bank"])],
};

/// List the examples, or write one to the current folder
#[derive(Debug, Args)]
pub(crate) struct Example {
    /// Example to write; omit it to list the examples
    name: Option<String>,
}

/// The verb `new`.
pub static NEW: Verb = Verb {
    path: &["new"],
    command: || New::augment_args(clap::Command::new("new")),
    run: |given, global| Verb::parse::<New>(given)?.run(global),
    examples: &[("new", &["synod new chat/", "synod new todo --web"])],
};

/// Create a starter program with a test
///
/// Writes the files to the current folder, or with NAME/ to a new folder of that name, and prints commands to try.
#[derive(Debug, Args)]
pub(crate) struct New {
    /// Name of the program and of its agent; end it with / to create a folder
    name: String,
    /// Create a web application in a new folder instead: a live list in which users see only their own items
    #[arg(long)]
    web: bool,
}

impl Example {
    pub(crate) fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let mut out = global.out();
        let Some(name) = self.name else {
            let mut table = Table::new(["EXAMPLE", "ABOUT"]);
            for (name, files) in EXAMPLES {
                table.row([name.to_owned(), title(files).to_owned()]);
            }
            return table.print(&mut out).map(|()| Verdict::Yes);
        };
        let Some((_, files)) = EXAMPLES.iter().find(|(known, _)| *known == name) else {
            let known = EXAMPLES.map(|(name, _)| name).join(", ");
            return Err(Failure::error(format!("there is no example {name}; there is: {known}")));
        };
        for (file, text) in *files {
            write_new(file, text)?;
            out.line(format_args!("{file}"))?;
        }
        Ok(Verdict::Yes)
    }
}

impl New {
    pub(crate) fn run(self, global: &Global) -> Result<Verdict, Failure> {
        let (name, has_folder) =
            self.name.strip_suffix('/').map_or((&*self.name, false), |it| (it, true));
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_';
        if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(is_plain) {
            return Err(Failure::error(format!(
                "{name} is not a valid program name: use lower-case letters, digits and _, as in \
                 chat_room"
            )));
        }
        if self.web {
            return write_web(name, global);
        }
        if has_folder {
            let failed = |e| {
                Failure::error(format!("{name}: {e}; choose another name, or go to another folder"))
            };
            create_dir(name).and_then(|()| std::env::set_current_dir(name)).map_err(failed)?;
        }
        let (program, tests) = (format!("{name}.pl"), format!("{name}_test.pl"));
        write_new(&program, &PROGRAM.replace("@NAME@", name))?;
        write_new(&tests, &TESTS.replace("@NAME@", name))?;
        match Path::new("synod.toml").exists() {
            false => write_new("synod.toml", &PROJECT.replace("@NAME@", name))?,
            true => synod_cli::say(format_args!(
                "synod: synod.toml stays as it is: its `strict` also applies to {program}, and its `program` names the default file"
            )),
        }
        let written = match has_folder {
            true => format!("{name}/\n\n  cd {name}"),
            false => format!(
                "{program}, {tests} (in this folder: `synod new {name}/` makes a new one)\n"
            ),
        };
        global.out().line(format_args!(
            "{written}\n  synod test {program}\n  synod run {program}\n\nand from another terminal:\n\n  \
             synod broadcast 'said(\"Ada\", \"hello\")'\n  synod query 'message(N, Who, Text)' --agent {name}"
        ))?;
        Ok(Verdict::Yes)
    }
}

fn write_web(name: &str, global: &Global) -> Result<Verdict, Failure> {
    let failed = |e: std::io::Error| {
        Failure::error(format!("{name}: {e}; choose another name, or go to another folder"))
    };
    create_dir(name).and_then(|()| create_dir(format!("{name}/web"))).map_err(failed)?;
    for (file, text) in WEB {
        write_new(
            &format!("{name}/{}", file.replace("@NAME@", name)),
            &text.replace("@NAME@", name),
        )?;
    }
    let secret = hex(&random_key().map_err(Failure::of)?);
    let file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(format!("{name}/jwt.secret"));
    file.and_then(|mut file| writeln!(file, "{secret}")).map_err(failed)?;
    global.out().line(format_args!(
        "{name}/\n\n  cd {name}\n  synod dev\n\nand to deploy it:\n\n  synod up --config synod.toml --detach\n  \
         synod deploy\n  echo \"$(synod web url)/files/#$(synod web jwt ada)\""
    ))?;
    Ok(Verdict::Yes)
}

/// Returns the first line of an example's comment, behind its name.
fn title(files: &[(&str, &'static str)]) -> &'static str {
    let line = files.first().and_then(|(_, text)| text.lines().next()).unwrap_or_default();
    line.split_once(": ").map_or(line, |(_, title)| title)
}

/// Writes a file that is not there yet.
fn write_new(file: &str, text: &str) -> Result<(), Failure> {
    let mode = if text.starts_with("#!") { 0o777 } else { 0o666 };
    let opened = OpenOptions::new().write(true).create_new(true).mode(mode).open(Path::new(file));
    let written = opened.and_then(|mut opened| opened.write_all(text.as_bytes()));
    written.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => Failure::error(format!(
            "{file} already exists and was not overwritten: go to another folder"
        )),
        _ => Failure::error(format!("{file}: {error}")),
    })
}
