//! What files are known by, and the types of the routes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use synod_api::ErrorBody;

/// A BLAKE3 hash: of a file, or the id of a space. As text it has 64 hexadecimal digits.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(try_from = "String", into = "String")]
pub struct Hash(#[schemars(with = "String")] pub [u8; 32]);

impl Hash {
    /// Returns the hash of these bytes.
    pub fn of(bytes: &[u8]) -> Self {
        blake3::hash(bytes).into()
    }

    /// Reads 64 hexadecimal digits.
    pub fn parse(text: impl AsRef<[u8]>) -> Option<Self> {
        blake3::Hash::from_hex(text).ok().map(Self::from)
    }
}

impl From<blake3::Hash> for Hash {
    fn from(hash: blake3::Hash) -> Self {
        Self(*hash.as_bytes())
    }
}

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&blake3::Hash::from_bytes(self.0).to_hex())
    }
}

impl From<Hash> for String {
    fn from(hash: Hash) -> Self {
        hash.to_string()
    }
}

impl TryFrom<String> for Hash {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(text).ok_or("a hash has 64 hexadecimal digits")
    }
}

/// Who may find and fetch a file. The narrowest comes first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Audience {
    /// The members of the space with this id.
    Space(Hash),
    /// The members of the group with this name.
    Group(String),
    /// Anyone on the network.
    Open,
}

/// What the bytes of a hash are.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// The manifest of a folder.
    Folder,
    /// A file with a name.
    File,
    /// A file without a name, which stays while a fact has its hash.
    Blob,
}

/// Something that a node has for an audience.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Offer {
    /// The hash of the file, or of the folder's manifest.
    pub hash: Hash,
    /// Who may fetch it.
    pub audience: Audience,
    /// What it is.
    pub kind: Kind,
    /// Its name; empty for a blob.
    pub name: String,
    /// The number of bytes that have the hash.
    pub size: u64,
    /// The same, and for a folder those of all its files, too.
    pub total: u64,
    /// Whether only its owner had access to a file. A folder has that in its manifest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub private: bool,
}

impl Offer {
    pub(crate) fn of_blob(space: Hash, hash: Hash, size: u64) -> Self {
        let (audience, name) = (Audience::Space(space), String::new());
        Self { hash, audience, kind: Kind::Blob, name, size, total: size, private: false }
    }
}

/// What is looked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Wanted {
    /// What has this hash.
    Hash(Hash),
    /// What has exactly this name.
    Name(String),
    /// What has this text in its name, in any case, or has this hash.
    Word(String),
}

impl Wanted {
    /// Reads what a user gives as `NAME|HASH`.
    pub(crate) fn parse(text: &str) -> Self {
        Hash::parse(text).map_or_else(|| Self::Name(text.to_owned()), Self::Hash)
    }

    pub(crate) fn matches(&self, offer: &Offer) -> bool {
        let has_name = offer.kind != Kind::Blob;
        match self {
            Self::Hash(hash) => offer.hash == *hash,
            Self::Name(name) => has_name && offer.name == *name,
            Self::Word(word) => {
                has_name && offer.name.to_lowercase().contains(&word.to_lowercase())
                    || Hash::parse(word) == Some(offer.hash)
            }
        }
    }
}

impl fmt::Display for Wanted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hash(hash) => hash.fmt(f),
            Self::Name(text) | Self::Word(text) => write!(f, "{text:?}"),
        }
    }
}

/// An [`Audience`] as people name it. In JSON it is its text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub(crate) enum AudienceName {
    Space(String),
    Group(String),
    Open,
    /// A kind that only a later release knows.
    Unknown(String),
}

impl fmt::Display for AudienceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Space(name) => write!(f, "space {name}"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::Open => f.write_str("open"),
            Self::Unknown(text) => f.write_str(text),
        }
    }
}

impl From<AudienceName> for String {
    fn from(name: AudienceName) -> Self {
        name.to_string()
    }
}

impl From<String> for AudienceName {
    fn from(text: String) -> Self {
        match text.split_once(' ') {
            Some(("space", name)) => Self::Space(name.to_owned()),
            Some(("group", name)) => Self::Group(name.to_owned()),
            None if text == "open" => Self::Open,
            _ => Self::Unknown(text),
        }
    }
}

/// A file, a folder or a blob, as the API shows it.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct FileInfo {
    pub(crate) hash: Hash,
    pub(crate) name: String,
    pub(crate) kind: Kind,
    pub(crate) bytes: u64,
    /// `open`, `group NAME` or `space NAME`.
    #[schemars(with = "String")]
    pub(crate) audience: AudienceName,
    /// The bytes that this node has of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) stored: Option<u64>,
    /// The nodes that have it, in the answer to a search; those that it came from, in that to a fetch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) nodes: Vec<String>,
    /// Whether a fact of its space has its hash, in the answer to a removal.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) named: bool,
}

impl FileInfo {
    /// Whether only members can have offered it.
    pub(crate) fn is_for_space(&self) -> bool {
        matches!(self.audience, AudienceName::Space(_))
    }
}

/// The answer to a search, with the nodes that may have more.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Searched {
    pub(crate) files: Vec<FileInfo>,
    pub(crate) unasked: Vec<String>,
}

/// Lists the first few of some nodes.
pub(crate) fn some_of(nodes: &[String]) -> String {
    const MAX_NAMED: usize = 8;
    match nodes.split_at(nodes.len().min(MAX_NAMED)) {
        (named, []) => named.join(", "),
        (named, others) => format!("{} and {} more", named.join(", "), others.len()),
    }
}

/// Says which nodes a search has not reached, if any.
pub(crate) fn unasked_text(nodes: &[String]) -> Option<String> {
    let how = "try again when `synod peer connections` shows them";
    (!nodes.is_empty()).then(|| format!("{} could not be asked: {how}", some_of(nodes)))
}

/// The query of a request that shares its body.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ShareQuery {
    pub(crate) name: String,
    pub(crate) space: Option<String>,
    pub(crate) group: Option<String>,
    #[serde(default)]
    pub(crate) open: bool,
    /// Whether the body is a folder: each [`Item`] as a message with its bytes behind it, then an empty message.
    #[serde(default)]
    pub(crate) folder: bool,
    /// The size of a file, by which a body that ends too early is found.
    pub(crate) size: Option<u64>,
    /// Whether it is fetched without access for the group and others.
    #[serde(default)]
    pub(crate) private: bool,
}

/// A file of a folder that is being shared, or an empty or private folder in it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Item {
    pub(crate) path: String,
    /// None for a folder.
    pub(crate) size: Option<u64>,
    #[serde(default)]
    pub(crate) executable: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) private: bool,
    /// Why it is not shared. Then only its path counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) left_out: Option<String>,
}

/// What the sender of a folder has not shared of it.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct LeftOut {
    pub(crate) count: u64,
    /// The first ones, each with the reason.
    pub(crate) paths: BTreeMap<String, String>,
}

impl LeftOut {
    const MAX_NAMED: usize = 100;
    const MAX_TEXT_BYTES: usize = 1024;

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(crate) fn add(&mut self, path: &str, why: &str) {
        let cut = |text: &str| text[..text.floor_char_boundary(Self::MAX_TEXT_BYTES)].to_owned();
        self.count += 1;
        self.paths.insert(cut(path), cut(why));
        if self.paths.len() > Self::MAX_NAMED {
            self.paths.pop_last();
        }
    }
}

/// A request about a name or a hash.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct FileRequest {
    pub(crate) file: String,
}

/// A request to remove a name or a hash.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Removal {
    pub(crate) file: String,
    /// The only audience that loses it, as [`FileInfo`] has it.
    pub(crate) audience: Option<String>,
    /// Whether bytes go, too, whose hash a fact has.
    #[serde(default)]
    pub(crate) force: bool,
}

/// An event of a fetch. The last one is `done` or `failed`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fetching {
    Progress { stored: u64, bytes: u64, fetched: u64 },
    Done(Fetched),
    Failed(ErrorBody),
}

/// What a fetch has brought.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Fetched {
    pub(crate) file: FileInfo,
    /// The bytes that came from peers this time.
    pub(crate) fetched: u64,
    /// The number of peers that they came from.
    pub(crate) peers: usize,
    /// The folder of the node's host that has each file under its hash.
    pub(crate) store: PathBuf,
    /// Whether a file is to be written without access for the group and others. A folder has that in its manifest.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) private: bool,
    #[serde(default, skip_serializing_if = "LeftOut::is_empty")]
    pub(crate) left_out: LeftOut,
    /// The members of the node's spaces that could not be asked for the name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) unasked: Vec<String>,
}

/// The limits of a node; 0 for none.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Limits {
    /// Bits a second that are sent to all peers together.
    pub(crate) rate: u64,
    /// Bytes of files in the store.
    pub(crate) disk: u64,
}

/// A request to change limits.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LimitsChange {
    pub(crate) rate: Option<u64>,
    pub(crate) disk: Option<u64>,
}

/// The limits, and how much of the disk is used.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct LimitsInfo {
    pub(crate) rate: u64,
    pub(crate) disk: u64,
    pub(crate) stored: u64,
}
