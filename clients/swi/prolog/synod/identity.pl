:- module(synod_identity,
          [ bearer/2,           % +Source, -Bearer
            identity/2,         % +Connection, -Identity
            token/2,            % +Connection, -Token
            is_renewable/1      % +Connection
          ]).
:- use_module(library(base64)).
:- use_module(library(error)).
:- use_module(library(http/json)).

/** <module> Keeps each call and stream with the identity that has begun it

The goal that gives tokens may turn to another user at any time. So each call and stream has a term
bearer(Source, Identity, Unused) of its own, in which its first token sets the identity. Unused is
a token that was taken only for that, and serves the first request.
*/

%!  bearer(+Source, -Bearer) is det.
%
%   Source is a token or call(Goal).

bearer(Source, Bearer) :- duplicate_term(bearer(Source, none, none), Bearer).

%!  identity(+Connection, -Identity) is det.
%
%   Whom a node takes the caller for: the user of a JWT, or else the token itself.

identity(connection(_, Bearer, _), Identity) :-
    (   Bearer = bearer(Source, none, _)
    ->  ask(Source, Token),
        identity_of(Token, First),
        nb_setarg(2, Bearer, First),
        nb_setarg(3, Bearer, unused(Token))
    ;   true
    ),
    arg(2, Bearer, Identity).

%!  token(+Connection, -Token) is det.
%
%   The token for the next request.
%
%   @throws error(synod(no_token, Message), _) if the goal has given a token before and gives none now.
%   @throws error(synod(other_user, Message), _) if it gives that of someone else.

token(Connection, Token) :-
    identity(Connection, Identity),
    Connection = connection(_, Bearer, _),
    (   Bearer = bearer(_, _, unused(Token))
    ->  nb_setarg(3, Bearer, none)
    ;   arg(1, Bearer, Source),
        catch(( ask(Source, Token), identity_of(Token, Now) ), Error, not_renewed(Error)),
        (   Now == Identity -> true
        ;   Message = "the token is now that of someone else, so this call or stream does not go on",
            throw(error(synod(other_user, Message), _{sent:false}))
        )
    ).

%!  is_renewable(+Connection) is semidet.
%
%   Whether the goal may replace a token that a node has refused.

is_renewable(connection(_, bearer(call(_), user(_, _), _), _)).

ask(call(Goal), Token) :- !, ( call(Goal, Token) -> true ; existence_error(synod_token, Goal) ).
ask(Token, Token).

not_renewed(Signal) :- is_signal(Signal), !, throw(Signal).
not_renewed(Error) :-
    format(string(Message), "the goal for tokens has failed: ~p", [Error]),
    throw(error(synod(no_token, Message), _{sent:false})).

% What is thrown into a thread from outside, wherever that happens to be.
is_signal(synod_stop).
is_signal(time_limit_exceeded).
is_signal(time_limit_exceeded(_)).
is_signal('$aborted').
is_signal(unwind(_)).

% Only the node verifies the claims of a JWT (RFC 7519).
identity_of(Token, Identity) :-
    text_to_string(Token, Text),
    (   split_string(Text, ".", "", [_, Payload, _]),
        catch(claims(Payload, Claims), error(_, _), fail),
        get_dict(sub, Claims, User)
    ->  ( get_dict(iss, Claims, Issuer) -> true ; Issuer = null ),
        Identity = user(Issuer, User)
    ;   Identity = token(Text)
    ).

claims(Payload, Claims) :-
    base64_encoded(Json, Payload, [charset(url), padding(false), as(atom)]),
    atom_json_dict(Json, Claims, [default_tag(json)]),
    is_dict(Claims).
