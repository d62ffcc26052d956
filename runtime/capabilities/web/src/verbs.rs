//! `synod web`.

use super::routes::{JwtRequest, TokenInfo, WebInfo};
use super::token::TokenRequest;
use clap::{Args, Subcommand};
use serde_json::{Value, json};
use synod_api::AgentInfo;
use synod_capability::Role;
use synod_capability::site::browse;
use synod_cli::client::block_on;
use synod_cli::{Client, Failure, Global, Table, Verb, Verdict, encode, say, units};

pub(crate) const WEB: Verb = Verb {
    path: &["web"],
    command: || Web::augment_subcommands(Verb::with_subcommands("web")),
    run: |given, global| block_on(run(Verb::parse::<Web>(given)?, global)),
    examples: &[
        ("web token", &["synod web token --role ask", "synod web token --role write --valid 30d"]),
        ("web open", &["synod web open", "synod web open --role read"]),
        ("web jwt", &["synod web jwt ada", "synod web jwt ada --claim role=admin --valid 10m"]),
        ("web list", &["synod web list"]),
        ("web revoke", &["synod web revoke 1f0a93c2"]),
        ("web url", &["synod web url"]),
    ],
};

pub(crate) const CONSOLE: Verb = Verb {
    path: &["console"],
    command: || Open::augment_args(clap::Command::new("console")),
    run: |given, global| block_on(run(Web::Open(Verb::parse(given)?), global)),
    examples: &[("console", &["synod console", "synod console --role read"])],
};

/// How long the token of a console is valid.
const CONSOLE_VALID_MS: u64 = 12 * 3600 * 1000;

/// Manage tokens for the web API
///
/// Clients need a token to reach a node over the network. Start the node with `synod up --web`.
#[derive(Debug, Subcommand)]
enum Web {
    Token(MakeToken),
    Jwt(MakeJwt),
    /// List the valid tokens
    List,
    Revoke(Revoke),
    Open(Open),
    /// Print the URL of the node's web API
    Url,
}

/// Create a token and print it; it cannot be shown again
#[derive(Debug, Args)]
struct MakeToken {
    /// What the token may do; each role includes the previous ones
    #[arg(long, value_enum)]
    role: Role,
    /// Limit the token to this space; it is then valid on all members of the space
    #[arg(long, env = "SYNOD_SPACE", value_name = "NAME", hide_env = true)]
    space: Option<String>,
    /// Limit the token to goals in this agent's program
    #[arg(long, env = "SYNOD_AGENT", value_name = "NAME", hide_env = true)]
    agent: Option<String>,
    /// Lifetime of the token, such as 30d [default: until it is revoked]
    #[arg(long, value_name = "TIME", value_parser = units::milliseconds_with_unit)]
    valid: Option<u64>,
}

/// Open the web console in a browser
///
/// Also prints the console's link, which contains a token that is valid for 12 hours. The node must run with --web.
#[derive(Debug, Args)]
struct Open {
    /// Role of the console's token
    #[arg(long, value_enum, default_value = "admin")]
    role: Role,
}

/// Sign a JWT for a user with the node's --jwt-secret, and print it
#[derive(Debug, Args)]
struct MakeJwt {
    /// Name of the user
    user: String,
    /// Add a claim with a text value, or with any value as NAME:=JSON; may be repeated
    #[arg(long, value_name = "NAME=TEXT", value_parser = units::claim)]
    claim: Vec<(String, Value)>,
    /// Lifetime of the JWT, with a unit
    #[arg(long, value_name = "TIME", default_value = "12h", value_parser = units::milliseconds_with_unit)]
    valid: u64,
}

/// Revoke a token immediately
#[derive(Debug, Args)]
struct Revoke {
    /// Id of the token, as shown by `synod web list`
    id: String,
}

async fn run(verb: Web, global: &Global) -> Result<Verdict, Failure> {
    let client = global.client()?;
    let mut out = global.out();
    match verb {
        Web::Token(MakeToken { role, space, agent, valid }) => {
            let space = match (&agent, space) {
                (Some(agent), None) => Some(space_of(&client, agent).await?),
                (_, space) => space,
            };
            let request = TokenRequest { role, space, agent, valid_ms: valid };
            let made: TokenInfo = client.post("/v1/web/tokens", &request).await?;
            // The token is made, and has to be shown in any case.
            if let Ok(Some(remark)) = unknown_names(&client, &request).await {
                say(format_args!("synod: {remark}"));
            }
            if !made.shared
                && request.space.as_ref().is_some_and(|it| it != synod_store::folder::LOCAL)
            {
                say(format_args!(
                    "synod: the token is valid on this node only: for a token that all members \
                     accept, make it on a member"
                ));
            }
            if out.is_json() {
                out.json(&made)?;
            } else {
                out.line(made.token.as_deref().unwrap_or_default())?;
                say(format_args!(
                    "synod: the token is shown only now; `synod web revoke {}` revokes it",
                    made.id
                ));
            }
        }
        Web::Jwt(MakeJwt { user, claim, valid }) => {
            let claim = synod_cli::by_name("--claim", claim);
            let made: Value = client
                .post(
                    "/v1/web/jwt",
                    &JwtRequest { user, valid_ms: valid, claims: claim.into_iter().collect() },
                )
                .await?;
            out.either(&made, made["token"].as_str().unwrap_or_default())?;
        }
        Web::List => {
            let all: Vec<TokenInfo> = client.get("/v1/web/tokens").await?;
            if out.is_json() {
                all.iter().try_for_each(|token| out.json(token))?;
            } else {
                let mut table = Table::new(["ID", "ROLE", "SPACE", "AGENT", "UNTIL"]);
                let text = |value: Option<String>| value.unwrap_or_else(|| "-".to_owned());
                for TokenInfo { id, role, space, agent, until, .. } in all {
                    table.row([id, role.name().to_owned(), text(space), text(agent), text(until)]);
                }
                table.print(&mut out)?;
            }
        }
        Web::Open(Open { role }) => {
            let Some(url) = url_of(&client).await? else { return Ok(Verdict::No) };
            let valid_ms = Some(CONSOLE_VALID_MS);
            let request = TokenRequest { role, space: None, agent: None, valid_ms };
            let made: TokenInfo = client.post("/v1/web/tokens", &request).await?;
            // What is behind the # stays in the browser.
            let url = client.url().map_or(url, |it| it.trim_end_matches('/').to_owned());
            let link = format!("{url}/#{}", made.token.unwrap_or_default());
            out.either(&json!({ "link": link }), &link)?;
            browse(&link);
        }
        Web::Url => {
            let Some(url) = url_of(&client).await? else { return Ok(Verdict::No) };
            out.either(&json!({ "url": url }), url)?;
        }
        Web::Revoke(Revoke { id }) => {
            let path = format!("/v1/web/tokens/{}/revoke", encode(&id));
            let _: Value = client.post(&path, &json!({})).await?;
        }
    }
    Ok(Verdict::Yes)
}

/// Returns the space of an agent of the node.
async fn space_of(client: &Client, agent: &str) -> Result<String, Failure> {
    let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
    let found = agents.into_iter().find(|known| known.name == agent);
    found.map(|found| found.space).ok_or_else(|| {
        Failure::error(format!(
            "no agent {agent} runs here: say in which space it is, with --space"
        ))
    })
}

/// Returns a remark on a space or agent that the node does not have. It may get them later.
async fn unknown_names(client: &Client, request: &TokenRequest) -> Result<Option<String>, Failure> {
    let Some(space) = &request.space else { return Ok(None) };
    let spaces: Vec<Value> = client.get("/v1/spaces").await?;
    if !spaces.iter().any(|known| known["name"] == **space) {
        return Ok(Some(format!(
            "this node has no space {space} yet: `synod space list` shows those that it has"
        )));
    }
    let Some(agent) = &request.agent else { return Ok(None) };
    let agents: Vec<AgentInfo> = client.get("/v1/agents").await?;
    let is_known = agents.iter().any(|known| known.name == *agent && known.space == *space);
    Ok((!is_known).then(|| format!("this node has no agent {agent} in {space} yet: `synod agent list` shows those that it has")))
}

async fn url_of(client: &Client) -> Result<Option<String>, Failure> {
    let WebInfo { url } = client.get("/v1/web").await?;
    if url.is_none() {
        say(format_args!(
            "synod: the node does not serve the web API: `synod down`, and then `synod up --web \
             --detach`"
        ));
    }
    Ok(url)
}
