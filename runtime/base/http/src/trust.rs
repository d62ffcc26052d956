//! Which servers' certificates are trusted: the same as by OpenSSL's programs, such as curl.

use rustls_native_certs::{load_certs_from_paths, load_native_certs};
use std::env::var_os;
use std::path::Path;
use std::sync::Arc;
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms, aws_lc_rs};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

const SYSTEM_FOLDER: &str = "/etc/ssl/certs";

/// Returns the settings of TLS, and what to tell a user when a certificate's issuer is unknown. Blocks.
pub(crate) fn settings() -> Result<(ClientConfig, String), Error> {
    let mut found = load_native_certs();
    if var_os("SSL_CERT_FILE").is_some() && var_os("SSL_CERT_DIR").is_none() {
        found.certs.extend(load_certs_from_paths(None, Some(Path::new(SYSTEM_FOLDER))).certs);
    }
    let mut hint = "to trust its issuer, start the node with SSL_CERT_FILE=FILE".to_owned();
    if found.certs.is_empty() {
        hint = format!("this host has no root certificates: install ca-certificates, or {hint}");
    }
    hint.extend(found.errors.first().map(|error| format!(" ({error})")));
    Ok((trusting(found.certs)?, hint))
}

/// Returns the settings of TLS for a client that trusts these certificates, or without any those of this host. Blocks.
pub fn tls(certificates: Option<Vec<CertificateDer<'static>>>) -> Result<ClientConfig, Error> {
    certificates.map_or_else(|| Ok(settings()?.0), trusting)
}

fn trusting(certificates: Vec<CertificateDer<'static>>) -> Result<ClientConfig, Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates.iter().cloned());
    let provider = aws_lc_rs::default_provider();
    let algorithms = provider.signature_verification_algorithms;
    let trust = Trust { roots, certificates, algorithms };
    let config = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(trust))
        .with_no_client_auth();
    Ok(config)
}

/// The checks of rustls, except that a server may present a trusted certificate itself. `openssl req -x509` marks its
/// certificates as authorities, which rustls refuses for a server.
#[derive(Debug)]
struct Trust {
    roots: RootCertStore,
    certificates: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let (parsed, all) = (ParsedCertificate::try_from(own)?, self.algorithms.all);
        match verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots, chain, now, all) {
            // Its dates are checked before this.
            Err(Error::InvalidCertificate(CertificateError::Other(why)))
                if format!("{:?}", why.0) == "CaUsedAsEndEntity" =>
            {
                if !self.certificates.contains(own) {
                    return Err(CertificateError::UnknownIssuer.into());
                }
            }
            checked => checked?,
        }
        verify_server_name(&parsed, name).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
