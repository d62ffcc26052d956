//! The HTTP requests that a node makes for its agents.
