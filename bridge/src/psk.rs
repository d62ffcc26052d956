//! The pre-shared key of a private network, in the file format that all libp2p implementations share.

use crate::key_file::{self, KeyError};
use libp2p::identity::ed25519::SecretKey;
use libp2p::pnet::PreSharedKey;
use std::fmt;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// The key that all nodes of a private network share.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PrivateKey(PreSharedKey);

impl PrivateKey {
    /// Generates a key.
    pub fn generate() -> Self {
        let mut bytes = [0; 32];
        // An Ed25519 secret key is 32 bytes from the system's random generator.
        bytes.copy_from_slice(SecretKey::generate().as_ref());
        Self(PreSharedKey::new(bytes))
    }

    /// Reads a key file.
    ///
    /// # Errors
    /// If it cannot be read, others may read it, or it holds no key.
    pub fn read(path: &Path) -> Result<Self, KeyError> {
        let io = |source| KeyError::Io { path: path.into(), source };
        let file = std::fs::File::open(path).map_err(io)?;
        let hint = |why| format!("{why}; `synod peer key` makes such a file");
        key_file::read(path, file, |text| Self::parse(text).map_err(hint))
    }

    /// Creates a key file with mode 0600.
    ///
    /// # Errors
    /// If it exists or cannot be written.
    pub fn write(&self, path: &Path) -> Result<(), KeyError> {
        let io = |source| KeyError::Io { path: path.into(), source };
        let mut file = std::fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path)
            .map_err(io)?;
        file.write_all(self.0.to_key_file().as_bytes()).map_err(io)?;
        file.sync_all().map_err(io)
    }

    /// Parses the text of a key file.
    ///
    /// # Errors
    /// Returns what is wrong with it, as a message for the user.
    pub fn parse(text: &str) -> Result<Self, String> {
        let lines: Vec<_> = text.lines().map(str::trim_end).collect();
        let [head, encoding, key] = *lines.get(..3).unwrap_or_default() else {
            return Err(
                "a key file must have three lines: /key/swarm/psk/1.0.0/, /base16/ and 64 digits"
                    .into(),
            );
        };
        if head != "/key/swarm/psk/1.0.0/" {
            return Err("its first line is not /key/swarm/psk/1.0.0/".into());
        }
        if encoding != "/base16/" {
            return Err(format!("its key is in the encoding {encoding}, not /base16/"));
        }
        let bytes = data_encoding::HEXLOWER_PERMISSIVE
            .decode(key.as_bytes())
            .map_err(|error| format!("its third line is not hexadecimal: {error}"))?;
        let bytes = <[u8; 32]>::try_from(bytes)
            .map_err(|bytes| format!("its key has {} bytes, not 32", bytes.len()))?;
        Ok(Self(PreSharedKey::new(bytes)))
    }

    /// Returns a hash by which users can compare keys without revealing them.
    pub fn fingerprint(&self) -> String {
        self.0.fingerprint().to_string()
    }

    pub(crate) fn shared(self) -> PreSharedKey {
        self.0
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("PrivateKey").field(&self.fingerprint()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt as _;

    const FILE: &str = "/key/swarm/psk/1.0.0/\n/base16/\n\
        0102030405060708091011121314151617181920212223242526272829303132\n";

    #[test]
    fn a_key_file_of_other_implementations_reads_in() {
        let key = PrivateKey::parse(FILE).unwrap();
        assert_eq!(key.0.to_key_file(), FILE);
        assert_eq!(PrivateKey::parse(&FILE.replace('\n', "\r\n")).unwrap(), key);
        assert!(!format!("{key:?}").contains("0102"), "it is not shown");
    }

    #[test]
    fn it_is_written_for_its_owner_only_and_never_over_another() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("swarm.key");
        let key = PrivateKey::generate();
        key.write(&path).unwrap();
        assert_eq!(PrivateKey::read(&path).unwrap(), key);
        assert!(PrivateKey::generate().write(&path).is_err());
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
        assert!(PrivateKey::read(&path).unwrap_err().to_string().contains("chmod 600"));
    }

    #[test]
    fn what_is_wrong_is_said() {
        let wrong = |text: &str| PrivateKey::parse(text).unwrap_err();
        assert!(wrong("").contains("three lines"));
        assert!(wrong(&FILE.replace("1.0.0", "2.0.0")).contains("first line"));
        assert!(wrong(&FILE.replace("base16", "base64")).contains("/base64/"));
        assert!(wrong(&FILE.replace("0102", "zz")).contains("hexadecimal"));
        assert!(wrong(&FILE.replace("0102", "")).contains("30 bytes"));
    }
}
