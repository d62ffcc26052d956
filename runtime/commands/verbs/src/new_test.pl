% Run these with: synod test @NAME@.pl

test(what_is_said_is_remembered) :-
    event(said("Ada", "hello")),
    event(said("Bob", "good evening")),
    expect(message(First, "Ada", "hello")),
    expect(message(Second, "Bob", _)),
    expect(First \== Second).
