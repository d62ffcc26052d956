%%%% JSON.
