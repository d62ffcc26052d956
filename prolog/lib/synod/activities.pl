%%%% Activities.
