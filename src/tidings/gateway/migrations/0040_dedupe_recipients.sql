-- The idempotency key of the request that holds a business key. It identifies the batch that may share the key.
alter table dedupe_keys add column request_key text;

-- The other recipients of that batch. `first_id` is the notification in `dedupe_keys`.
create table dedupe_recipients (
    first_id uuid not null,
    user_id text not null,
    notification_id uuid not null,
    expires_at timestamptz not null,
    primary key (first_id, user_id)
);
create index dedupe_recipients_expired on dedupe_recipients (expires_at);

-- The idempotency keys of requests that got the notification of another recipient. This is not a column of
-- `idempotency_keys`, because running gateways of the previous release have prepared `select *` on that table.
create table dedupe_warnings (
    owner text not null,
    key text not null,
    expires_at timestamptz not null,
    primary key (owner, key, expires_at)
);
create index dedupe_warnings_expired on dedupe_warnings (expires_at);
