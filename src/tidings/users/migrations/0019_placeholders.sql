-- Users who were only stored for the token of an inbox, and to whom nothing has been sent.
create table placeholders (user_id uuid primary key);
