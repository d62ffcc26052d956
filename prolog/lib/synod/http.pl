%%%% HTTP.

%% http_request(+Url, -Response, +Options) is det.
%
% Has the node make an HTTP or HTTPS request, and waits for `response(Status, Headers, Body)`, whatever the status. The agent
% needs `synod run --allow-http HOST`, or `--allow-net`; see [security](../concepts/security.md#http-and-secrets).
%
% The agent handles nothing else meanwhile, and a handler that runs again calls again. So a service uses start_activity/3,
% whose `http(Url, Options)` has the same options, or else once_outside/2. Replays, rebuilds, `synod test` and goals that
% may only read call nobody, and get an error.
%
% | option | meaning |
% |---|---|
% | `method(Name)` | `get`, `put`, `delete` and so on; by default `post` if there is a body, else `get` |
% | `path(Segments)` | a list of texts to append to the path, each as one segment; `""`, `"."` and `".."` are refused |
% | `query(Pairs)` | a list of `Name=Text` to append to the query |
% | `json(Json)` | a JSON term as the body; see json_text/2 |
% | `form(Pairs)` | a list of `Name=Text` as the body, URL-encoded |
% | `body(Type, Data)` | a body of this content type: a text, which is sent as UTF-8, or `bytes(Integers)` |
% | `header(Name, Value)` | a header; Value is a text without line breaks, `secret(Name)` or `Prefix + secret(Name)` |
% | `bearer(Token)`, `basic(User, Password)` | the header `Authorization`; each argument is a text or `secret(Name)` |
% | `timeout(Seconds)` | for the whole request; 30 by default. It also ends shortly before the agent's `--max-time` does |
% | `max_redirects(N)` | 10 by default; with 0, a redirect is the response. So is a 301 or 302 after a `post`, and after any write a redirect to a host that is not granted |
% | `response_headers(Names)` | a list of the headers to return, or `all`: by default all, and none in an activity |
% | `as(Form)` | Body as `json`, `text` or `bytes`, whatever its type; `none` gives `""` for a body of any size |
%
% A text is a string, an atom or a number. Put what users have written into `path`, `query` or a body, which escape it, and
% not into Url. An activity adds the header `Idempotency-Key`, unless Options have it.
%
% Headers is a list such as `['content-type'="text/plain"]`, with names in lower case. Body is a JSON term if its type says
% JSON and it is valid. Otherwise it is a string, decoded by its charset or as UTF-8, or `bytes(Integers)` if it is not text.
%
% Errors: permission_error(access, url, Url), whose context says why, and http_error(Why). If a handler does not succeed after
% one of them, its event becomes a dead letter. An activity gets `error(Why)`, and `error(not_allowed(Text))` for the first.
%
% | Why | meaning |
% |---|---|
% | `timeout` | no complete response in time; the server may have acted |
% | `network(Text)` | the name, the connection, the proxy or the certificate has failed; the server may have acted |
% | `response_too_large(Status, MaxBytes)` | the server has answered, beyond the [limit](limits.md#http) |
% | `too_many_redirects(N)` | more than `max_redirects(N)` |
% | `unreadable_secret(Name, Text)` | the secret's file is missing or is not one line of text; nothing was sent |
%
% `http_open/3` of `library(http/http_open)` makes the same request, and returns the body as a stream, which is binary if the
% body is not text or with `type(binary)`. Beside the options above it takes Scryer's `data/1`, `request_headers/1`,
% `status_code/1`, `headers/1` and `size/1`, and SWI-Prolog's `post/1`, `request_header/1`, `authorization/1`, `user_agent/1`,
% `redirect/1`, `max_redirect/1` and `final_url/1`. As in SWI-Prolog, `header(Name, Atom)` reads a header of the response, and a
% status other than 2xx is an error unless `status_code/1` asks for it.
%
% ```
% on(event(_, _, look_up(Customer))) :-
%     http_request("https://api.example.com/customers", response(200, _, Json),
%                  [path([Customer]), bearer(secret(shop)), timeout(2)]),
%     broadcast(found(Customer, Json)).
% ```
http_request(Url, Response, Options) :-
    host(http(Url, Options), Response-_).
