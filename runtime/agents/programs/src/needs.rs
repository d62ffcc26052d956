//! What a program needs of a node, and what the node's owner has granted.

use std::fmt;
use std::path::Path;
use synod_api::AgentOptions;

/// A permission. Its text is `KIND:ARGUMENT`, in frames, claims and the API.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    /// Requests to a host.
    Http(String),
    /// A secret, by its name.
    Secret(String),
    /// Without a path, any folder will do.
    Read(String),
    /// Writing files below a path.
    Write(String),
    /// A pack of SWI-Prolog.
    Pack(String),
    /// A multicast group.
    Multicast(String),
    /// Sockets of its own.
    Net,
    /// Running without the sandbox.
    NoSandbox,
}

/// What an agent needs with a program.
#[derive(Clone, Debug, Default)]
pub struct Needs {
    pub(crate) all: Vec<Need>,
    /// Whether the program says so. Otherwise these are the permissions with which it was loaded.
    pub is_declared: bool,
    /// Those that the program is known to need: the declared ones, and the secrets of its webhooks.
    pub certain: Vec<Need>,
}

impl Need {
    /// `None` for a kind that only a later release knows.
    pub fn of(text: &str) -> Option<Self> {
        let (kind, argument) = text.split_once(':')?;
        let argument = argument.to_owned();
        Some(match kind {
            "http" => Self::Http(argument),
            "secret" => Self::Secret(argument),
            "read" => Self::Read(argument),
            "write" => Self::Write(argument),
            "pack" => Self::Pack(argument),
            "multicast" => Self::Multicast(argument),
            "net" => Self::Net,
            "no_sandbox" => Self::NoSandbox,
            _ => return None,
        })
    }

    /// Returns the flag that grants it.
    pub(crate) fn flag(&self) -> String {
        let folder = |path: &str| if path.is_empty() { "DIR" } else { path }.to_owned();
        match self {
            Self::Http(host) => format!("--allow-http {host}"),
            Self::Secret(name) => format!("--secret {name}=@FILE"),
            Self::Read(path) => format!("--allow-read {}", folder(path)),
            Self::Write(path) => format!("--allow-write {}", folder(path)),
            Self::Pack(name) => format!("--allow-pack {name}"),
            Self::Multicast(group) => format!("--multicast {group}"),
            Self::Net => "--allow-net".to_owned(),
            Self::NoSandbox => "--no-sandbox".to_owned(),
        }
    }

    fn is_met_by(&self, granted: &Self) -> bool {
        match (self, granted) {
            (Self::Http(host), Self::Http(pattern)) => synod_http::covers(pattern, host),
            (Self::Http(_), Self::Net) => true,
            (Self::Read(path), Self::Read(folder) | Self::Write(folder))
            | (Self::Write(path), Self::Write(folder)) => {
                let real = || Path::new(path).canonicalize();
                path.is_empty()
                    || Path::new(path).starts_with(folder)
                    || real().is_ok_and(|it| it.starts_with(folder))
            }
            (Self::Http(_) | Self::Read(_) | Self::Write(_) | Self::Net, Self::NoSandbox) => true,
            _ => self == granted,
        }
    }

    /// Says why a program cannot declare it.
    fn check(&self) -> Result<(), String> {
        match self {
            Self::Http(host) if synod_http::check_host(host).is_err() => Err(format!(
                "needs: http/1 takes a host, such as api.example.com, localhost:8080 or \
                 *.example.com, and not {host:?}"
            )),
            Self::Read(path) | Self::Write(path) if !Path::new(path).is_absolute() => {
                Err(format!("needs: give the absolute path of the folder {path:?}"))
            }
            _ => Ok(()),
        }
    }
}

impl fmt::Display for Need {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (kind, argument) = match self {
            Self::Http(it) => ("http", it.as_str()),
            Self::Secret(it) => ("secret", it.as_str()),
            Self::Read(it) => ("read", it.as_str()),
            Self::Write(it) => ("write", it.as_str()),
            Self::Pack(it) => ("pack", it.as_str()),
            Self::Multicast(it) => ("multicast", it.as_str()),
            Self::Net => ("net", ""),
            Self::NoSandbox => ("no_sandbox", ""),
        };
        write!(f, "{kind}:{argument}")
    }
}

impl Needs {
    /// Returns the needs of a program that was loaded with these options. The error is a wrong declaration.
    pub fn of(declared: Option<&[String]>, options: &AgentOptions) -> Result<Self, String> {
        let mut all: Vec<Need> = match declared {
            Some(texts) => texts.iter().filter_map(|it| Need::of(it)).collect(),
            // Each node may keep its folders in another place.
            None => (named_in(options).into_iter())
                .map(|need| match need {
                    Need::Read(_) => Need::Read(String::new()),
                    Need::Write(_) => Need::Write(String::new()),
                    need => need,
                })
                .collect(),
        };
        all.iter().filter(|_| declared.is_some()).try_for_each(Need::check)?;
        all.sort();
        all.dedup();
        let certain = declared.map(|_| all.clone()).unwrap_or_default();
        Ok(Self { all, is_declared: declared.is_some(), certain })
    }

    /// Adds secrets that the program names outside of `needs/1`.
    pub fn with_secrets(mut self, names: impl Iterator<Item = String>) -> Self {
        let secrets: Vec<_> = names.map(Need::Secret).collect();
        for needs in [&mut self.all, &mut self.certain] {
            needs.extend_from_slice(&secrets);
            needs.sort();
            needs.dedup();
        }
        self
    }
}

/// Returns what these options grant now. A secret or a folder counts only while it is there.
pub fn granted_by(options: &AgentOptions) -> Vec<Need> {
    let is_there = |need: &Need| match need {
        Need::Secret(name) => options.secrets.get(name).is_some_and(|it| Path::new(it).is_file()),
        Need::Read(path) | Need::Write(path) => Path::new(path).exists(),
        _ => true,
    };
    named_in(options).into_iter().filter(is_there).collect()
}

/// Returns the flag of a folder that these options name, and that does not exist.
pub fn absent_folder(options: &AgentOptions) -> Option<String> {
    let is_absent = |need: &Need| matches!(need, Need::Read(path) | Need::Write(path) if !Path::new(path).exists());
    named_in(options).into_iter().find(is_absent).map(|it| it.flag())
}

/// Returns the flags that would grant what is needed and not granted, if any.
pub fn missing_flags(needed: &[Need], granted: &[Need]) -> Option<String> {
    let missing = needed.iter().filter(|need| !granted.iter().any(|it| need.is_met_by(it)));
    Some(missing.map(Need::flag).collect::<Vec<_>>().join(" ")).filter(|it| !it.is_empty())
}

fn named_in(options: &AgentOptions) -> Vec<Need> {
    // The folder of a pack and the interface of a multicast group differ from host to host.
    let pack = |it: &String| Need::Pack(it.rsplit('/').next().unwrap_or_default().to_owned());
    let multicast =
        |it: &String| Need::Multicast(it.split('%').next().unwrap_or_default().to_owned());
    (options.allow_http.iter().cloned().map(Need::Http))
        .chain(options.secrets.keys().cloned().map(Need::Secret))
        .chain(options.allow_read.iter().cloned().map(Need::Read))
        .chain(options.allow_write.iter().cloned().map(Need::Write))
        .chain(options.allow_pack.iter().map(pack))
        .chain(options.multicast.iter().map(multicast))
        .chain(options.allow_net.then_some(Need::Net))
        .chain((!options.sandbox).then_some(Need::NoSandbox))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn needs(texts: &str) -> Vec<Need> {
        let all: Vec<Need> = texts.split(' ').map(|it| Need::of(it).unwrap()).collect();
        assert_eq!(all.iter().map(Need::to_string).collect::<Vec<_>>().join(" "), texts);
        all
    }

    #[test]
    fn a_wider_grant_meets_a_need_and_a_narrower_one_does_not() {
        for (needed, granted, missing) in [
            ("http:a.example.com:8080", "http:*.example.com", None),
            ("http:*.a.example.com", "http:*.EXAMPLE.com", None),
            ("http:example.com", "http:*.example.com", Some("--allow-http example.com")),
            ("http:*.example.com", "http:example.com", Some("--allow-http *.example.com")),
            ("http:[::1]", "http:[::1]:80", Some("--allow-http [::1]")),
            ("http:a secret:pay", "net:", Some("--secret pay=@FILE")),
            ("read:/a/b write:", "write:/a", None),
            ("write:/a read:/ab", "read:/a", Some("--allow-write /a --allow-read /ab")),
            ("net: read:/a pack:func", "no_sandbox:", Some("--allow-pack func")),
        ] {
            let found = missing_flags(&needs(needed), &needs(granted));
            assert_eq!(found.as_deref(), missing, "{needed} with {granted}");
        }
    }

    #[test]
    fn without_a_declaration_a_program_needs_what_it_has_on_any_host() {
        let options = AgentOptions {
            allow_write: vec!["/".into(), "/no/such/folder".into()],
            multicast: vec!["239.0.0.2:1%eth0".into()],
            secrets: [("pay".into(), "/no/such/file".into())].into(),
            ..AgentOptions::default()
        };
        let all = Needs::of(None, &options).unwrap().all;
        assert_eq!(all, needs("secret:pay write: multicast:239.0.0.2:1"));
        assert_eq!(missing_flags(&all, &granted_by(&options)).unwrap(), "--secret pay=@FILE");
        assert!(Needs::of(Some(&[]), &options).unwrap().all.is_empty());
        for wrong in ["http:https://example.com/", "read:data"] {
            assert!(Needs::of(Some(&[wrong.to_owned()]), &options).is_err(), "{wrong}");
        }
    }
}
