//! The options of `synod gateway`, which are those of libp2p-websocket.

use crate::pages::{HostOptions, Relays};
use clap::{Args, Command, FromArgMatches};
use std::ffi::OsString;
use synod_bridge::book::split_peer_id;
use synod_bridge::raw::Key;
use synod_bridge::{Multiaddr, PeerId, parse_address, parse_listen_address};
use synod_cli::{Failure, Global, units};

/// Run a gateway that connects web pages to libp2p
///
/// The gateway gives each page its own libp2p host, using the protocol of libp2p-websocket. It does not need a node.
/// Options may also be written with one dash, as in -port 8888.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Address to serve pages on; if other hosts can reach it, pages need the token in the printed link
    #[arg(
        long,
        env = "SYNOD_GATEWAY_ADDR",
        value_name = "HOST",
        default_value = "127.0.0.1",
        hide_env = true
    )]
    pub(crate) addr: String,
    /// Port to serve pages on; 0 picks a free port
    #[arg(
        long,
        env = "SYNOD_GATEWAY_PORT",
        value_name = "N",
        default_value_t = 8888,
        hide_env = true
    )]
    pub(crate) port: u16,
    /// Serve the files in this folder at /; may be repeated
    #[arg(long, env = "SYNOD_GATEWAY_FILES", value_name = "DIR", hide_env = true)]
    pub(crate) files: Vec<String>,
    /// Open this page in a browser: a path among --files, chat.html for the built-in chat, or a URL
    #[arg(long, env = "SYNOD_GATEWAY_BROWSE", value_name = "PAGE", hide_env = true)]
    pub(crate) browse: Option<String>,
    /// Print the link without opening a browser
    #[arg(long, env = "SYNOD_GATEWAY_NOBROWSE", hide_env = true, value_parser = units::switch())]
    pub(crate) nobrowse: bool,
    /// Also accept pages from this origin, such as `https://app.example.org`; may be repeated
    #[arg(long, env = "SYNOD_GATEWAY_ORIGIN", value_name = "URL", hide_env = true)]
    pub(crate) origin: Vec<String>,
    /// Address for the pages' hosts to listen on; may be repeated [default: any free port, TCP and QUIC]
    ///
    /// If the port is in use, a free port is used instead.
    #[arg(long, env = "SYNOD_GATEWAY_LISTEN", value_name = "MULTIADDR", hide_env = true, value_parser = parse_listen_address)]
    #[arg(help_heading = "Peer-to-peer network")]
    listen: Vec<Multiaddr>,
    /// Connect the hosts to this peer and use it as a relay; must include /p2p/ID; may be repeated
    #[arg(long, env = "SYNOD_GATEWAY_PEER", value_name = "MULTIADDR", hide_env = true, value_parser = peer)]
    #[arg(help_heading = "Peer-to-peer network")]
    peer: Vec<(PeerId, Multiaddr)>,
    /// Do not connect to any --peer
    #[arg(long, env = "SYNOD_GATEWAY_NOPEERS", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Peer-to-peer network")]
    nopeers: bool,
    /// Private key, in base64, for a page that does not supply one
    #[arg(
        long,
        env = "SYNOD_GATEWAY_KEY",
        value_name = "KEY",
        hide_env = true,
        hide_env_values = true
    )]
    #[arg(help_heading = "Peer-to-peer network")]
    key: Option<String>,
    /// Act as if behind NAT: the hosts listen only through relays, so peers cannot dial them directly
    #[arg(long, env = "SYNOD_GATEWAY_FAKENATPRIVATE", hide_env = true, value_parser = units::switch())]
    #[arg(help_heading = "Peer-to-peer network")]
    fakenatprivate: bool,
    // The original's way to say what is the default here.
    #[arg(long, hide = true, conflicts_with = "fakenatprivate")]
    fakenatpublic: bool,
    #[arg(long, hide = true)]
    noipfs: bool,
    // From the first option with one dash on, which the parser of the command line takes for letters.
    #[arg(hide = true, allow_hyphen_values = true, trailing_var_arg = true)]
    unread: Vec<OsString>,
}

impl Options {
    pub(crate) fn command() -> Command {
        Self::augment_args(Command::new("gateway"))
    }

    /// Returns the options, after the command line was read again if some have one dash.
    pub(crate) fn complete(self, global: &Global) -> Result<(Self, Global), Failure> {
        if self.unread.is_empty() {
            return Ok((self, global.clone()));
        }
        Self::read(std::env::args_os()).map_err(|error| match error.use_stderr() {
            true => {
                let text = error.to_string();
                let line = text.lines().next().unwrap_or_default().trim_start_matches("error: ");
                Failure::error(format!("{line}; see synod help gateway"))
            }
            false => error.exit(),
        })
    }

    fn read(args: impl Iterator<Item = OsString>) -> Result<(Self, Global), clap::Error> {
        // Without the argument that takes all.
        let gateway = Self::command()
            .mut_arg("unread", |arg| arg.allow_hyphen_values(false).trailing_var_arg(false));
        let mut command = Global::augment_args(Command::new("synod")).subcommand(gateway);
        let args = args.map(|arg| match arg.to_str().filter(|text| has_one_dash(text)) {
            Some(text) => format!("-{text}").into(),
            None => arg,
        });
        let matches = command.try_get_matches_from_mut(args)?;
        let options =
            Self::from_arg_matches(matches.subcommand().map_or(&matches, |(_, own)| own))?;
        if let Some(word) = options.unread.first() {
            let text = format!("unexpected argument '{}' found", word.display());
            return Err(command.error(clap::error::ErrorKind::UnknownArgument, text));
        }
        Ok((options, Global::of(&matches)?))
    }

    pub(crate) fn hosts(&self) -> Result<HostOptions, Failure> {
        // The parser's own error would repeat the key.
        let key = self.key.as_deref().filter(|key| !key.is_empty()).map(Key::parse).transpose();
        let key = key.map_err(|why| Failure::error(format!("-key: {why}")))?;
        Ok(HostOptions { listen: self.listen.clone(), key, is_hidden: self.fakenatprivate })
    }

    pub(crate) fn relays(&self) -> Relays {
        self.peer.iter().filter(|_| !self.nopeers).cloned().collect()
    }
}

/// Whether an argument is a word with one dash. `-vv` is none.
fn has_one_dash(arg: &str) -> bool {
    let word = arg.strip_prefix('-').filter(|word| word.starts_with(char::is_alphabetic));
    word.is_some_and(|word| word.len() > 1 && word.contains(|letter| letter != 'v'))
}

fn peer(text: &str) -> Result<(PeerId, Multiaddr), String> {
    match split_peer_id(&parse_address(text).map_err(|e| e.to_string())?) {
        (address, Some(peer)) if !address.is_empty() => Ok((peer, address)),
        _ => Err("write a peer's address like alpha:4001/p2p/ID or /ip4/192.0.2.7/tcp/4001/p2p/ID"
            .to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Options, clap::Error> {
        Options::read(line.split(' ').map(OsString::from)).map(|(options, _)| options)
    }

    #[test]
    fn options_have_one_dash_or_two() {
        let options =
            read("synod -v gateway --files a -files b -port=0 -nopeers -browse chat.html -json")
                .unwrap();
        assert_eq!(
            (options.files, options.port, options.nopeers),
            (vec!["a".into(), "b".into()], 0, true)
        );
        for wrong in ["-prot 1", "-port 1 chat.html", "-peer /ip4/192.0.2.1/tcp/1"] {
            assert!(read(&format!("synod gateway {wrong}")).is_err(), "{wrong}");
        }
    }
}
