-- The last cancel of each `replace_key`, which also stops requests that were written before it and arrive later.
-- `digest` is the hash of the key and the user, if the cancel named one. An empty `owner` stands for all API keys.
create table cancelled_keys (
    digest bytea not null,
    owner text not null,
    cancelled_at timestamptz not null,
    primary key (digest, owner)
);
create index cancelled_keys_by_time on cancelled_keys (cancelled_at);
