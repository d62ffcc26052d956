%%%% Invariants.
