%%%% HTTP.
