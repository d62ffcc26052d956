%%%% HTTP.

%% http_request(+Url, -Response, +Options) is det.
%
% Makes an HTTP or HTTPS request and returns `response(Status, Headers, Body)` for any status. Requires
% `synod run --allow-http HOST` or `--allow-net`; see [security](../concepts/security.md#http-and-secrets).
%
% ```
% on(event(_, _, look_up(Customer))) :-
%     http_request("https://api.example.com/customers", response(200, _, Json),
%                  [path([Customer]), bearer(secret(shop)), timeout(2)]),
%     broadcast(found(Customer, Json)).
% ```
%
% The request blocks the agent, and a retried handler repeats it. Prefer `start_activity/3` or `once_outside/2` in
% services. It throws an error in `synod test` and in read-only goals. It also throws in replays and rebuilds, unless
% `record(all)` has stored the response.
%
% | option | meaning |
% |---|---|
% | `method(Name)` | `get`, `put`, `delete` and so on; default `post` with a body, otherwise `get` |
% | `path(Segments)` | texts to append as path segments; `""`, `"."` and `".."` are refused |
% | `query(Pairs)` | `Name=Text` pairs to append to the query |
% | `json(Json)` | a JSON body; see `json_text/2` |
% | `form(Pairs)` | `Name=Text` pairs as a URL-encoded body |
% | `body(Type, Data)` | a body of this content type: text, sent as UTF-8, or `bytes(Integers)` |
% | `header(Name, Value)` | Value is one line of text, `secret(Name)` or `Prefix + secret(Name)` |
% | `bearer(Token)`, `basic(User, Password)` | the `Authorization` header; each argument is text or `secret(Name)` |
% | `timeout(Seconds)` | for the whole request; default 30, capped just below `--max-time` |
% | `max_redirects(N)` | default 10; 0 returns the redirect. Never follows a 301 or 302 after `post`, or a redirect of a request that writes, such as `put`, to a host that is not granted |
% | `response_headers(Names)` | a list of headers to return, or `all`; default all, but none in an activity |
% | `as(Form)` | returns Body as `json`, `text` or `bytes`; `none` discards it and gives `""` |
%
% Text is a string, atom or number. Pass user input through `path`, `query`, `json` or `form`, which escape it, never in
% Url. Activities add an `Idempotency-Key` header unless you set one.
%
% Headers is a list such as `['content-type'="text/plain"]`, with lowercase names. Body is a JSON term for valid JSON
% content, a string for other text (decoded by its charset, or as UTF-8), and otherwise `bytes(Integers)`. A body with
% the `Content-Encoding` `gzip`, `deflate`, `br` or `zstd` is decompressed first, and Headers describe the result. To ask
% for compression, pass `header('Accept-Encoding', gzip)`.
%
% Errors: `permission_error(access, url, Url)` and `http_error(Why)`. If the handler then fails or throws, its event
% becomes a dead letter. Activities get `error(not_allowed(Text))` and `error(Why)` instead.
%
% | Why | meaning |
% |---|---|
% | `timeout` | no complete response in time; the server may have acted |
% | `network(Text)` | a DNS, connection, proxy or certificate error; the server may have acted |
% | `response_too_large(Status, MaxBytes)` | the response exceeds the [limit](limits.md#http) |
% | `undecodable_response(Status, Text)` | the compressed body is damaged |
% | `too_many_redirects(N)` | more than `max_redirects(N)` |
% | `unreadable_secret(Name, Text)` | the secret's file is missing or not one line of text; nothing was sent |
%
% `http_open/3` from `library(http/http_open)` returns the body as a stream, which is binary for non-text bodies or with
% `type(binary)`. It also accepts Scryer's `data/1`, `request_headers/1`, `status_code/1`, `headers/1` and `size/1`, and
% SWI-Prolog's `post/1`, `request_header/1`, `authorization/1`, `user_agent/1`, `redirect/1`, `max_redirect/1` and
% `final_url/1`. As in SWI-Prolog, `header(Name, Atom)` reads a response header, and a non-2xx status throws unless you
% pass `status_code/1`.
http_request(Url, Response, Options) :-
    host(http(Url, Options), Response-_).
