%%%% Replies.
