-- Sends about which Redis could not decide. `provider` is set while `owner` is sending, and `entry` is the last outcome.
create table send_claims (
    notification_id uuid not null,
    target text not null,
    owner text not null,
    call bigint not null,
    provider text,
    entry text,
    changed_at timestamptz not null,
    expires_at timestamptz not null,
    primary key (notification_id, target)
);
create index send_claims_by_expiry on send_claims (expires_at);
