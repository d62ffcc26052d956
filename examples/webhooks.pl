/** Webhooks: payments from Stripe and pushes from GitHub.

    $ synod run examples/webhooks.pl --web --secret stripe_secret=@/etc/synod/stripe --secret github_secret=@/etc/synod/github

The senders' URLs end in /v1/webhooks/webhooks/stripe and /v1/webhooks/webhooks/pushed. See docs/guides/webhooks.md.
*/

:- use_module(library(synod)).
:- agent(record(all)).
:- replicated(payment(id:string, cents:integer) + unique(id)).
:- replicated(push(repository:string, commit:string)).

:- exported(stripe(+type:atom, +data:data(object:json)), [to(webhook(stripe, stripe_secret)), writes]).
:- exported(pushed(+repository:repository(full_name:string), +after:string), [to(webhook(github, github_secret)), writes]).

% Other types of events match no clause, and are ignored.
stripe('payment_intent.succeeded', data(Intent)) :-
    json_get(Intent, id, Id),
    json_get(Intent, amount, Cents),
    ( payment(Id, _) -> true ; assertz(payment(Id, Cents)) ).    % Stripe may send two events about one payment.

pushed(repository(Name), Commit) :-
    ( caller_claim(event, "push") -> assertz(push(Name, Commit)) ; true ).    % If the clause failed, the sender would get 500.
