//! Serves the files of folders.

use crate::ApiError;
use axum::body::{Body, Bytes};
use axum::http::StatusCode;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, ETAG, IF_NONE_MATCH, LOCATION,
};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use futures_util::stream::try_unfold;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use synod_api::{Code, ErrorBody, error};
use tokio::fs::File;
use tokio::io::AsyncReadExt;

/// How much of a file is read at a time.
const CHUNK_BYTES: usize = 64 << 10;

/// Files for others.
#[derive(Clone, Copy, Debug)]
pub struct Files<'a> {
    /// Where they are, by [`find_folder`]. The first folder that has a file counts.
    pub folders: &'a [PathBuf],
    /// The only names that begin with a dot and are served.
    pub hidden: &'a [&'a str],
}

/// Finds the folder that a flag names.
pub fn find_folder(flag: &str, name: &str) -> Result<PathBuf, ErrorBody> {
    let wrong =
        |why: &dyn std::fmt::Display| error(Code::BadRequest, format!("{flag} {name}: {why}"));
    // A link is resolved for each request, since releases are switched by replacing one.
    let folder = std::path::absolute(name).map_err(|e| wrong(&e))?;
    if !folder.metadata().map_err(|e| wrong(&e))?.is_dir() {
        return Err(wrong(&"it is not a folder"));
    }
    Ok(folder)
}

impl Files<'_> {
    /// Answers a request for the file of a name.
    pub async fn get(self, name: &str, request: &Parts) -> Result<Response, ApiError> {
        let missing = || ApiError::new(Code::NotFound, format!("the folder has no file {name:?}"));
        let mut path = self.find(name).await.ok_or_else(missing)?;
        if path.is_dir() {
            // Relative links of its page would lead elsewhere.
            if !request.uri.path().ends_with('/') {
                // Relative, since a proxy may have a path of its own before it.
                let folder = request.uri.path().rsplit('/').next().unwrap_or_default();
                let to = match request.uri.query() {
                    Some(query) => format!("./{folder}/?{query}"),
                    None => format!("./{folder}/"),
                };
                // axum's `Redirect` takes only ASCII, and not all clients escape the rest.
                let location = [(LOCATION, to.into_bytes())];
                return Ok((StatusCode::PERMANENT_REDIRECT, location).into_response());
            }
            path = self.find(&format!("{name}/index.html")).await.ok_or_else(missing)?;
        }
        // Opening a pipe would wait for its writer.
        if !path.is_file() {
            return Err(missing());
        }
        let file = File::open(&path).await.map_err(|e| unreadable(name, &e))?;
        let about = file.metadata().await.map_err(|e| unreadable(name, &e))?;
        let size = about.len();
        // The files of two releases may have the same size and time.
        let tag =
            format!("\"{:x}-{size:x}-{:x}.{:x}\"", about.ino(), about.mtime(), about.mtime_nsec());
        // Browsers ask each time whether the file has changed, and keep what they have made of it, such as compiled code.
        let caching = [(ETAG, tag.clone()), (CACHE_CONTROL, "no-cache".to_owned())];
        if request
            .headers
            .get(IF_NONE_MATCH)
            .is_some_and(|known| known.as_bytes() == tag.as_bytes())
        {
            return Ok((StatusCode::NOT_MODIFIED, caching).into_response());
        }
        let headers = [
            (CONTENT_TYPE, content_type(&path.to_string_lossy()).to_owned()),
            (CONTENT_LENGTH, size.to_string()),
        ];
        // It may grow meanwhile, and the length is told already.
        Ok((caching, headers, Body::from_stream(try_unfold(file.take(size), chunk)))
            .into_response())
    }

    /// Returns the real path of what a request names, if that is in one of the folders.
    async fn find(self, name: &str) -> Option<PathBuf> {
        let relative = Path::new(name.trim_matches('/'));
        let is_shown = |name: &str| !name.starts_with('.') || self.hidden.contains(&name);
        let is_plain =
            |part| matches!(part, Component::Normal(name) if name.to_str().is_some_and(is_shown));
        if !relative.components().all(is_plain) {
            return None;
        }
        for folder in self.folders {
            let Ok(folder) = tokio::fs::canonicalize(folder).await else { continue };
            let path = tokio::fs::canonicalize(folder.join(relative)).await;
            if let Some(path) = path.ok().filter(|path| path.starts_with(folder)) {
                return Some(path);
            }
        }
        None
    }
}

async fn chunk<R: AsyncReadExt + Unpin>(mut file: R) -> io::Result<Option<(Bytes, R)>> {
    let mut bytes = vec![0; CHUNK_BYTES];
    let count = file.read(&mut bytes).await?;
    bytes.truncate(count);
    Ok((count > 0).then(|| (bytes.into(), file)))
}

fn unreadable(name: &str, e: &io::Error) -> ApiError {
    let code = if e.kind() == ErrorKind::PermissionDenied { Code::Forbidden } else { Code::Disk };
    ApiError::new(code, format!("{name}: {e}"))
}

/// Returns the content type of a file by its name.
pub fn content_type(name: &str) -> &'static str {
    let ending = name.rsplit_once('.').map(|(_, ending)| ending.to_ascii_lowercase());
    match ending.as_deref().unwrap_or_default() {
        "html" | "htm" => "text/html; charset=utf-8",
        "css" => "text/css; charset=utf-8",
        "js" | "mjs" => "text/javascript; charset=utf-8",
        "json" | "map" => "application/json",
        "pl" | "txt" | "md" => "text/plain; charset=utf-8",
        "wasm" => "application/wasm",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "jpg" | "jpeg" => "image/jpeg",
        "gif" => "image/gif",
        "webp" => "image/webp",
        "avif" => "image/avif",
        "pdf" => "application/pdf",
        "ico" => "image/x-icon",
        "woff2" => "font/woff2",
        "woff" => "font/woff",
        "webm" => "video/webm",
        "mp3" => "audio/mpeg",
        "mp4" => "video/mp4",
        "webmanifest" => "application/manifest+json",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::Request;

    #[test]
    fn pictures_and_documents_have_the_types_by_which_browsers_show_them() {
        assert_eq!(["a.avif", "b.PDF"].map(content_type), ["image/avif", "application/pdf"]);
    }

    #[tokio::test]
    async fn a_folder_gets_its_slash_and_keeps_its_query() {
        let folders = [find_folder("", env!("CARGO_MANIFEST_DIR")).unwrap()];
        for (asked, to) in [("/src", "./src/"), ("//src?room=7", "./src/?room=7")] {
            let (request, ()) = Request::get(asked).body(()).unwrap().into_parts();
            let response = Files { folders: &folders, hidden: &[] }.get("src", &request).await;
            assert_eq!(response.unwrap().headers()["location"], to);
        }
    }
}
