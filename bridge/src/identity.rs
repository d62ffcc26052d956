//! A node's key pair and the file that holds it, in the JSON format of js-libp2p's `peer-id`.

use crate::key_file::{self, KeyError};
use data_encoding::BASE64;
use libp2p::PeerId;
use libp2p::identity::{Keypair, PublicKey};
use serde::{Deserialize, Serialize};
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// The file's name in a data folder.
pub const IDENTITY_FILE: &str = "identity.json";

/// The Ed25519 key pair of a node.
#[derive(Clone, Debug)]
pub struct Identity(Keypair);

#[derive(Serialize, Deserialize)]
struct Json {
    id: String,
    #[serde(rename = "privKey")]
    private: String,
    #[serde(rename = "pubKey", skip_serializing_if = "Option::is_none", default)]
    public: Option<String>,
}

/// Verifies a peer's signature of a message. The id of a peer with an Ed25519 key contains its public key.
pub fn is_signed_by(peer: &PeerId, message: &[u8], signature: &[u8]) -> bool {
    // A multihash of code 0 is the identity hash.
    let id = peer.to_bytes();
    let Some(key) = id.strip_prefix(&[0]).and_then(|rest| rest.get(1..)) else { return false };
    PublicKey::try_decode_protobuf(key).is_ok_and(|key| key.verify(message, signature))
}

impl Identity {
    /// Generates a key pair, in memory only.
    pub fn generate() -> Self {
        Self(Keypair::generate_ed25519())
    }

    /// Reads the identity of a data folder, and creates it if there is none.
    ///
    /// # Errors
    /// If the file cannot be read, others may read it, or it holds no usable key.
    pub fn of_folder(folder: &Path) -> Result<Self, KeyError> {
        Self::of_file(&folder.join(IDENTITY_FILE))
    }

    /// Reads an identity, and creates it if the file is not there.
    ///
    /// # Errors
    /// As [`of_folder`](Self::of_folder).
    pub fn of_file(path: &Path) -> Result<Self, KeyError> {
        match File::open(path) {
            Ok(file) => Self::read(path, file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Self::create(path),
            Err(source) => Err(KeyError::Io { path: path.into(), source }),
        }
    }

    /// Returns the node's peer id.
    pub fn id(&self) -> PeerId {
        self.0.public().to_peer_id()
    }

    /// Signs a message.
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        // This cannot fail for Ed25519 keys.
        self.0.sign(message).unwrap_or_default()
    }

    pub(crate) fn keypair(&self) -> &Keypair {
        &self.0
    }

    /// Parses the JSON format.
    ///
    /// # Errors
    /// Returns what is wrong with it, as a message for the user.
    pub fn from_json(text: &str) -> Result<Self, String> {
        let json: Json = serde_json::from_str(text).map_err(|error| {
            format!(
                "invalid identity, expected JSON of the form {{\"id\", \"privKey\", \"pubKey\"}}: \
                 {error}"
            )
        })?;
        let bytes = base64("privKey", &json.private)?;
        let key = Keypair::from_protobuf_encoding(&ed25519(&bytes)?)
            .map_err(|error| format!("privKey holds no Ed25519 key: {error}"))?;
        if let Some(public) = &json.public {
            let public = PublicKey::try_decode_protobuf(&base64("pubKey", public)?)
                .map_err(|error| format!("pubKey holds no public key: {error}"))?;
            if public != key.public() {
                return Err("pubKey does not belong to privKey: put the file back as it was".into());
            }
        }
        let id = key.public().to_peer_id();
        if json.id != id.to_string() {
            return Err(format!(
                "its id is {} but its key is that of {id}: put the file back as it was",
                json.id
            ));
        }
        Ok(Self(key))
    }

    /// Returns the JSON format, which contains the private key.
    pub fn to_json(&self) -> String {
        // This cannot fail for Ed25519 keys.
        let private = self.0.to_protobuf_encoding().unwrap_or_default();
        let public = self.0.public().encode_protobuf();
        let json = Json {
            id: self.id().to_string(),
            private: BASE64.encode(&private),
            public: Some(BASE64.encode(&public)),
        };
        let mut text = serde_json::to_string_pretty(&json).unwrap_or_default();
        text.push('\n');
        text
    }

    fn read(path: &Path, file: File) -> Result<Self, KeyError> {
        key_file::read(path, file, Self::from_json)
    }

    /// Creates the file under another name and links it into place, so that a crash leaves a complete file or none. If
    /// two processes do this at once, one creates the identity and the other reads it.
    fn create(path: &Path) -> Result<Self, KeyError> {
        let io = |source| KeyError::Io { path: path.into(), source };
        let identity = Self::generate();
        let aside = path.with_extension(format!("json.{}", std::process::id()));
        let written = (|| {
            let mut file = OpenOptions::new()
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(&aside)?;
            file.write_all(identity.to_json().as_bytes())?;
            file.sync_all()?;
            std::fs::hard_link(&aside, path)
        })();
        let removed = std::fs::remove_file(&aside);
        match written {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Self::read(path, File::open(path).map_err(io)?)
            }
            Err(error) => Err(io(error)),
            Ok(()) => {
                removed.map_err(io)?;
                if let Some(folder) = path.parent().filter(|folder| *folder != Path::new("")) {
                    File::open(folder).and_then(|folder| folder.sync_all()).map_err(io)?;
                }
                Ok(identity)
            }
        }
    }
}

fn base64(field: &str, text: &str) -> Result<Vec<u8>, String> {
    BASE64.decode(text.as_bytes()).map_err(|error| format!("{field} is not valid base64: {error}"))
}

/// Checks that a protobuf holds an Ed25519 key, and returns it. Field 1 is the type, field 2 the key.
fn ed25519(bytes: &[u8]) -> Result<Vec<u8>, String> {
    let kind = match bytes {
        [0x08, 1, ..] => return Ok(without_copy(bytes)),
        [0x08, 0, ..] => "RSA",
        [0x08, 2, ..] => "secp256k1",
        [0x08, 3, ..] => "ECDSA",
        _ => return Err("privKey holds no key in libp2p's encoding".into()),
    };
    Err(format!(
        "its key is of type {kind}, but nodes need Ed25519 keys: move the file away, and the node \
         creates a new identity with a new peer id"
    ))
}

/// Removes the second copy of the public key that early js-libp2p appended to the key pair.
pub(crate) fn without_copy(bytes: &[u8]) -> Vec<u8> {
    match bytes {
        [0x08, 1, 0x12, 96, key @ ..] if key.len() == 96 && key[32..64] == key[64..] => {
            [&[0x08, 1, 0x12, 64], &key[..64]].concat()
        }
        _ => bytes.to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::MetadataExt as _;
    use std::os::unix::fs::PermissionsExt as _;

    /// The key pair for a seed of 32 bytes 1. The expected values below are from js-libp2p's `peer-id`.
    fn known() -> Identity {
        let key = Keypair::ed25519_from_bytes([1; 32]).unwrap();
        Identity(key)
    }

    #[test]
    fn it_is_made_once_and_then_read() {
        let folder = tempfile::tempdir().unwrap();
        let made = Identity::of_folder(folder.path()).unwrap();
        let read = Identity::of_folder(folder.path()).unwrap();
        assert_eq!(made.id(), read.id());
        let file = folder.path().join(IDENTITY_FILE);
        assert_eq!(std::fs::metadata(file).unwrap().mode() & 0o777, 0o600);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1, "nothing is left aside");
    }

    #[test]
    fn the_json_form_is_that_of_js_libp2p() {
        let json: serde_json::Value = serde_json::from_str(&known().to_json()).unwrap();
        let keys: Vec<_> = json.as_object().unwrap().keys().collect();
        assert_eq!(keys, ["id", "privKey", "pubKey"]);
        assert_eq!(json["id"], "12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5");
        assert!(json["privKey"].as_str().unwrap().starts_with("CAESQAEBAQEB"));
        assert!(json["pubKey"].as_str().unwrap().starts_with("CAESI"));
        assert_eq!(Identity::from_json(&known().to_json()).unwrap().id(), known().id());
    }

    #[test]
    fn a_public_key_written_twice_and_one_left_out_are_read() {
        let json: Json = serde_json::from_str(&known().to_json()).unwrap();
        let mut bytes = BASE64.decode(json.private.as_bytes()).unwrap();
        bytes[3] = 96;
        bytes.extend_from_within(36..);
        let early = Json { private: BASE64.encode(&bytes), public: None, id: json.id };
        let read = Identity::from_json(&serde_json::to_string(&early).unwrap()).unwrap();
        assert_eq!(read.id(), known().id());
    }

    #[test]
    fn each_thing_that_is_wrong_is_said() {
        let json = |change: &dyn Fn(&mut Json)| {
            let mut json: Json = serde_json::from_str(&known().to_json()).unwrap();
            change(&mut json);
            Identity::from_json(&serde_json::to_string(&json).unwrap()).unwrap_err()
        };
        let other = Identity::generate();
        let others: Json = serde_json::from_str(&other.to_json()).unwrap();
        assert!(json(&|json| json.id = other.id().to_string()).contains("but its key is that of"));
        assert!(json(&|json| json.public = others.public.clone()).contains("does not belong"));
        assert!(json(&|json| json.private = "%".into()).contains("not valid base64"));
        assert!(json(&|json| json.private = BASE64.encode(&[8, 0, 18, 0])).contains("type RSA"));
        assert!(json(&|json| json.private = BASE64.encode(&[8, 2, 18, 0])).contains("secp256k1"));
        assert!(json(&|json| json.private = BASE64.encode(b"?")).contains("no key in libp2p"));
        assert!(Identity::from_json("{}").unwrap_err().contains("invalid identity"));
    }

    #[test]
    fn a_file_that_others_may_read_is_refused_with_the_command_that_mends_it() {
        let folder = tempfile::tempdir().unwrap();
        Identity::of_folder(folder.path()).unwrap();
        let file = folder.path().join(IDENTITY_FILE);
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o640)).unwrap();
        let error = Identity::of_folder(folder.path()).unwrap_err().to_string();
        assert!(error.contains(&format!("chmod 600 {}", file.display())), "{error}");
    }

    #[test]
    fn a_folder_that_is_not_there_is_named() {
        let error = Identity::of_folder(Path::new("/nowhere/at/all")).unwrap_err().to_string();
        assert!(error.contains("/nowhere/at/all/identity.json"), "{error}");
    }
}
