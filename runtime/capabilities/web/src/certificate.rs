//! The certificate of the listener. Its files are read again when they change, since certificates last only weeks.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use synod_api::{Code, ErrorBody, error};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// How often the files are looked at.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The inode of a file, and when its content or its rights have last changed.
type Stamp = Option<(u64, i64, i64)>;

/// The files of a certificate, and what was last read from them without an error.
pub(crate) struct Certificate {
    cert: PathBuf,
    key: PathBuf,
    stamps: [Stamp; 2],
    acceptor: watch::Sender<TlsAcceptor>,
}

impl Certificate {
    /// Blocks.
    pub(crate) fn read(cert: &Path, key: &Path) -> Result<Self, ErrorBody> {
        let stamps = [stamp(cert), stamp(key)];
        let acceptor = watch::Sender::new(acceptor(cert, key)?);
        Ok(Self { cert: cert.to_owned(), key: key.to_owned(), stamps, acceptor })
    }

    /// Returns the acceptor, which is kept up to date as long as somebody holds it.
    pub(crate) fn follow(mut self) -> watch::Receiver<TlsAcceptor> {
        let newest = self.acceptor.subscribe();
        tokio::spawn(async move {
            while timeout(CHECK_INTERVAL, self.acceptor.closed()).await.is_err() {
                let Ok(renewed) = spawn_blocking(move || self.renewed()).await else { return };
                self = renewed;
            }
        });
        newest
    }

    /// Blocks.
    fn renewed(mut self) -> Self {
        let stamps = [stamp(&self.cert), stamp(&self.key)];
        if std::mem::replace(&mut self.stamps, stamps) != stamps {
            match acceptor(&self.cert, &self.key) {
                Ok(renewed) => drop(self.acceptor.send_replace(renewed)),
                Err(e) => tracing::warn!("{}; --web keeps the certificate that it has", e.message),
            }
        }
        self
    }
}

/// A pipe has none, since it can be read only once.
fn stamp(file: &Path) -> Stamp {
    let found = file.metadata().ok().filter(|found| found.is_file())?;
    Some((found.ino(), found.ctime(), found.ctime_nsec()))
}

fn acceptor(cert: &Path, key: &Path) -> Result<TlsAcceptor, ErrorBody> {
    let broken = |file: &Path, e: &dyn std::fmt::Display| {
        error(Code::Address, format!("{}: {e}", file.display()))
    };
    let certs = CertificateDer::pem_file_iter(cert).map_err(|e| broken(cert, &e))?;
    let certs = certs.collect::<Result<Vec<_>, _>>().map_err(|e| broken(cert, &e))?;
    let private = PrivateKeyDer::from_pem_file(key).map_err(|e| broken(key, &e))?;
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(|e| error(Code::Internal, e.to_string()))?
        .with_no_client_auth()
        .with_single_cert(certs, private)
        .map_err(|e| broken(cert, &e))?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}
