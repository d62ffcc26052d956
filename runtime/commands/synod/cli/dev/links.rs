//! The links that sign in to the console, and to the project's page as a test user.

use super::folder::Folder;
use serde::Serialize;
use serde_json::{Value, json};
use std::fmt;
use synod_api::ActAs;
use synod_cli::{Client, Failure};
use synod_store::folder::replace_file;

/// How long the JWT of a test user is valid.
const USER_VALID_MS: u64 = 30 * 24 * 3600 * 1000;

/// How the node is reached.
#[derive(Default, Serialize)]
pub(super) struct Links {
    url: String,
    console: String,
    users: Vec<User>,
}

#[derive(Serialize)]
struct User {
    name: String,
    token: String,
    /// Absent if the project has no page.
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
}

/// Reads `NAME`, or `NAME=JSON` with the user's claims.
pub(super) fn test_user(text: &str) -> Result<ActAs, String> {
    let (name, claims) = text.split_once('=').unwrap_or((text, "{}"));
    let claims = serde_json::from_str(claims)
        .map_err(|_| r#"write the claims as a JSON object, as in 'eve={"role":"admin"}'"#)?;
    let user = ActAs { user: name.to_owned(), claims };
    user.clone().visitor(None).map(|_| user).map_err(|why| why.message)
}

impl Links {
    pub(super) async fn of(
        folder: &Folder,
        users: &[ActAs],
        has_page: bool,
    ) -> Result<Self, Failure> {
        if !cfg!(feature = "web") {
            return Ok(Self::default());
        }
        let client = Client::new(&folder.data);
        let url = text_of(&client.get("/v1/web").await?, "url");
        let console = format!("{url}/#{}", console_token(&client, folder).await?);
        let mut links = Self { url, console, users: Vec::new() };
        for ActAs { user, claims } in users {
            let request = json!({"user": user, "claims": claims, "valid_ms": USER_VALID_MS});
            let token = text_of(&client.post("/v1/web/jwt", &request).await?, "token");
            let link = has_page.then(|| format!("{}/files/#{token}", links.url));
            links.users.push(User { name: user.clone(), token, link });
        }
        Ok(links)
    }

    pub(super) fn port(&self) -> Option<u16> {
        self.url.rsplit(':').next()?.parse().ok()
    }
}

impl fmt::Display for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.console.is_empty() {
            writeln!(f, "console   {}", self.console)?;
        }
        self.users.iter().try_for_each(|User { name, token, link }| match link {
            Some(link) => writeln!(f, "{name:8}  {link}"),
            None => writeln!(f, "{name:8}  Authorization: Bearer {token}"),
        })
    }
}

/// The token of the last run is used again, so that an open console stays signed in.
async fn console_token(client: &Client, folder: &Folder) -> Result<String, Failure> {
    let (file, valid) = (folder.file("token"), client.get::<Vec<Value>>("/v1/web/tokens").await?);
    let kept = std::fs::read_to_string(&file).unwrap_or_default();
    if let Some((id, token)) = kept.split_once(' ')
        && valid.iter().any(|it| it["id"] == id)
    {
        return Ok(token.to_owned());
    }
    let made = client.post("/v1/web/tokens", &json!({"role": "admin"})).await?;
    let (id, token) = (text_of(&made, "id"), text_of(&made, "token"));
    replace_file(&file, format!("{id} {token}").as_bytes())
        .map_err(|why| Failure::in_file(&file, why))?;
    Ok(token)
}

fn text_of(object: &Value, field: &str) -> String {
    object[field].as_str().unwrap_or_default().to_owned()
}
