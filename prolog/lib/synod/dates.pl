%%%% Dates.
