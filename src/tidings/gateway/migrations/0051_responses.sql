-- Responses that do not follow from the request and its idempotency key. `expires_at` is that of the key, so a response
-- never applies to a later use of the key. This is not a column of `idempotency_keys` for the reason in migration 0040.
create table stored_responses (
    owner text not null,
    key text not null,
    expires_at timestamptz not null,
    response bytea not null,
    primary key (owner, key, expires_at)
);
create index stored_responses_expired on stored_responses (expires_at);
