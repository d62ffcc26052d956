%%%% Time in the log.
