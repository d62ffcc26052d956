% Included.
sweet(fig).
