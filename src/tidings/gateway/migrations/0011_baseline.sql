-- The schema of the first release, under the number that it gave it.

-- Notifications and their events, by week: the gateway makes the partitions (retention/partition_store.py).

create table notifications (
    id uuid primary key,
    owner text not null,
    request_id text not null,
    channel text not null,
    user_id text not null,
    template_id text not null,
    status text not null,
    reason text,
    message jsonb not null,
    headers jsonb not null,
    accepted_at timestamptz not null,
    queued_at timestamptz,
    updated_at timestamptz not null,
    dispatch_at timestamptz,
    replay_of uuid,
    send_at timestamptz,
    group_id uuid,
    fallback_of uuid,
    fallback_unless text,
    fallback_id uuid,
    schedule_id uuid,
    redacted_at timestamptz
) partition by range (id);
-- Ids of no week there is a partition of, such as those of a wrong clock.
create table notifications_default partition of notifications default;

-- The outbox: the index contains only rows that still have to be published. Each priority is swept separately, so
-- that 100,000 rows of one priority never delay another.
create index notifications_due on notifications ((message ->> 'priority'), dispatch_at)
    where dispatch_at is not null;
-- A page is in the order of ids. Without these, a filter that matches little reads the whole table to fill one.
-- What most notifications have (sent, delivered, no reason, a live key) needs none: the newest rows fill the page.
create index notifications_by_request on notifications (request_id, id desc);
create index notifications_by_user on notifications (user_id, id desc);
create index notifications_by_template on notifications (template_id, id desc);
create index notifications_by_channel on notifications (channel, id desc);
create index notifications_by_status on notifications (status, id desc) where status not in ('sent', 'delivered');
create index notifications_by_reason on notifications (reason, id desc) where reason is not null;
create index notifications_by_original on notifications (replay_of, id desc) where replay_of is not null;
create index notifications_by_schedule on notifications (schedule_id, id desc) where schedule_id is not null;
create index notifications_by_group on notifications (group_id) where group_id is not null;
create index notifications_of_tests on notifications (id desc) where (message ->> 'sandbox')::boolean;

-- No foreign key: a partition that others point at could not be dropped. Events are written for locked rows only.
-- Numbers are given before commits, so among transactions they do not say which events are there already.
-- Transaction ids do, compared with a snapshot (history/events/store.py).
create sequence event_numbers;
create table events (
    notification_id uuid not null,
    attempt smallint not null,
    status text not null,
    at timestamptz not null,
    reason text,
    detail text,
    provider text,
    provider_ref text,
    next_attempt_at timestamptz,
    target text,
    number bigint default nextval('event_numbers'),
    "transaction" bigint default pg_current_xact_id()::text::bigint,
    trace jsonb
) partition by range (notification_id);
create table events_default partition of events default;
-- Receipts carry no attempt, so the reason and the target are part of what an event is.
create unique index events_identity
    on events (notification_id, attempt, status, coalesce(reason, ''), coalesce(target, ''));
create index events_in_order on events ("transaction", number) where "transaction" is not null;

-- Whichever process writes events, gateways with open streams are notified at the commit.
create function announce_events() returns trigger language plpgsql as $$
begin
    perform pg_notify('tidings_events', '');
    return null;
end
$$;
create trigger events_are_announced after insert on events for each statement execute function announce_events();

create table attachments (
    id uuid primary key,
    notification_id uuid not null,
    filename text not null,
    content_type text not null,
    content_id text,
    content bytea not null
);
-- Most files are compressed as they are; trying it again costs seconds of work for nothing.
alter table attachments alter column content set storage external;
create index attachments_by_notification on attachments (notification_id);

-- Requests that are safe to repeat.

create table idempotency_keys (
    owner text not null,
    key text not null,
    fingerprint bytea not null,
    notification_id uuid not null,
    accepted_at timestamptz not null,
    request_id text not null,
    expires_at timestamptz not null,
    -- A request whose business key was held is answered as it was then, whatever became of that key.
    deduplicated boolean not null default false,
    primary key (owner, key)
);
create index idempotency_keys_expired on idempotency_keys (expires_at);

create table dedupe_keys (
    owner text not null,
    key text not null,
    notification_id uuid not null,
    expires_at timestamptz not null,
    primary key (owner, key)
);
create index dedupe_keys_expired on dedupe_keys (expires_at);

-- `sealed` is null while the request runs; `leased_until` says for how long that is believed.
create table kept_answers (
    owner text not null,
    key text not null,
    fingerprint bytea not null,
    claim uuid not null,
    leased_until timestamptz not null,
    expires_at timestamptz not null,
    sealed bytea,
    primary key (owner, key)
);
create index kept_answers_expiring on kept_answers (expires_at);

-- Dead letters, whole, as they came off the failed queue, with edits beside them, and the jobs that replay them.

create table dead_letters (
    id uuid primary key,
    fingerprint bytea not null unique,
    notification_id uuid,
    queue text not null,
    reason text not null,
    detail text not null,
    body bytea not null,
    headers jsonb not null,
    recorded_at timestamptz not null,
    cause text not null default '',
    channel text,
    user_id text,
    template_id text,
    expires_at timestamptz,
    edits jsonb,
    replayed_as uuid[] not null default '{}',
    revision integer not null default 0,
    redacted_at timestamptz
);
create index dead_letters_by_notification on dead_letters (notification_id);
create index dead_letters_by_reason on dead_letters (reason, id);
create index dead_letters_by_template on dead_letters (template_id, id);
create index dead_letters_by_user on dead_letters (user_id, id);
create index dead_letters_unredacted on dead_letters (id) where redacted_at is null;

create table replay_jobs (
    id uuid primary key,
    actor text not null,
    sandbox boolean not null,
    state text not null,
    filter jsonb not null,
    rate double precision not null,
    again boolean not null,
    skip_expired boolean not null,
    created_at timestamptz not null,
    finished_at timestamptz,
    due_at timestamptz not null
);
create index replay_jobs_running on replay_jobs (due_at) where state = 'running';
-- What matched when the job began. No foreign key: a discarded letter is still an item that was matched.
create table replay_items (
    job_id uuid not null references replay_jobs on delete cascade,
    dead_letter_id uuid not null,
    outcome text,
    notification_id uuid,
    leased_until timestamptz,
    primary key (job_id, dead_letter_id)
);
create index replay_items_open on replay_items (job_id, dead_letter_id) where outcome is null;

-- Schedules. next_local and next_at are the next occurrence, on the wall clock of zone and as a moment; due_at is
-- when to look at it, which a lease moves.

create table schedules (
    id uuid primary key,
    owner text not null,
    sandbox boolean not null,
    name text,
    rrule text not null,
    start_at_local timestamp not null,
    time_zone text,
    notification jsonb not null,
    status text not null,
    paused_because text,
    zone text not null,
    next_local timestamp,
    next_at timestamptz,
    due_at timestamptz,
    made bigint not null default 0,
    skipped bigint not null default 0,
    refusals smallint not null default 0,
    last_problem jsonb,
    created_at timestamptz not null,
    updated_at timestamptz not null
);
create index schedules_due on schedules (due_at) where due_at is not null;
create index schedules_by_owner on schedules (owner, id desc);
create index schedules_by_recipient on schedules ((notification ->> 'user_id'));

-- Callbacks.

create table callback_endpoints (
    id uuid primary key,
    owner text not null,
    url text not null,
    events text[] not null,
    channels text[] not null,
    description text,
    status text not null,
    status_because text,
    secret text not null,
    old_secret text,
    old_secret_until timestamptz,
    failures integer not null default 0,
    failing_since timestamptz,
    rest_until timestamptz,
    created_at timestamptz not null,
    updated_at timestamptz not null
);
create index callback_endpoints_by_owner on callback_endpoints (owner, id);

-- Drawn under the notification's row lock, so the events of one notification are numbered in order.
create sequence callback_sequence;
-- No foreign key to the endpoint: its removal would wait for all that was ever delivered to it.
create table callback_deliveries (
    id uuid primary key,
    endpoint_id uuid not null,
    event_id uuid not null,
    type text not null,
    notification_id uuid,
    body bytea not null,
    status text not null,
    attempts smallint not null default 0,
    log jsonb not null default '[]',
    created_at timestamptz not null,
    due_at timestamptz,
    queued_at timestamptz,
    unique (endpoint_id, event_id)
);
create index callback_deliveries_listed on callback_deliveries (endpoint_id, id desc);
create index callback_deliveries_due on callback_deliveries (endpoint_id, due_at) where status = 'pending';
create index callback_deliveries_out on callback_deliveries (endpoint_id) where queued_at is not null;
create index callback_deliveries_undone on callback_deliveries (endpoint_id, created_at)
    where status in ('failed', 'missed');
create index callback_deliveries_old on callback_deliveries (created_at);
create index callback_deliveries_by_notification on callback_deliveries (notification_id)
    where notification_id is not null;

-- API keys, and the keys that sign access tokens.

create table api_keys (
    id uuid primary key,
    name text not null,
    prefix text not null,
    digest bytea not null unique,
    scopes text[] not null,
    created_at timestamptz not null default now(),
    revoked_at timestamptz,
    sandbox boolean not null default false,
    role text,
    expires_at timestamptz,
    last_used_at timestamptz
);
-- Kept for good: a first key from the environment must not come back once it was rotated away.
create table replaced_secrets (
    digest bytea primary key,
    key_id uuid not null references api_keys on delete cascade,
    valid_until timestamptz not null
);
create index replaced_secrets_by_key on replaced_secrets (key_id);

create table signing_keys (
    id text primary key,
    public_key bytea not null,
    sealed_private_key bytea not null,
    created_at timestamptz not null,
    retired_at timestamptz
);
-- Of two gateways that rotate at once, one finds that there is a key in use already.
create unique index signing_keys_in_use on signing_keys ((true)) where retired_at is null;

-- Retention and erasure. One row: up to which id what is old was redacted, and up to which number erasures were
-- heard of.

create table data_life (
    only_row boolean primary key default true check (only_row),
    redacted_up_to uuid not null default '00000000-0000-0000-0000-000000000000',
    heard_up_to bigint not null default 0
);
insert into data_life default values;
create table redactions_put_off (notification_id uuid primary key);
create table erasures (
    user_id uuid primary key,
    erased_at timestamptz not null,
    cancelled integer not null default 0,
    redacted integer not null default 0,
    applied_at timestamptz,
    look_again_at timestamptz
);
create index erasures_open on erasures (look_again_at) where look_again_at is not null;

-- The audit log.

create table audit_log (
    id uuid primary key,
    at timestamptz not null,
    actor text not null,
    action text not null,
    subject text not null,
    detail jsonb not null,
    correlation_id text
);
create index audit_log_by_actor on audit_log (actor, id);
create index audit_log_by_action on audit_log (action, id);
create index audit_log_by_time on audit_log (at);
-- A revoked grant would not bind the table's owner or a superuser; a trigger does.
create function refuse_change_of_audit_log() returns trigger language plpgsql as $$
begin
    raise exception 'audit_log is append only';
end
$$;
create trigger audit_log_is_append_only before update or delete or truncate on audit_log
    for each statement execute function refuse_change_of_audit_log();

-- Where processes of the first release look. They start only if it says this.
create table alembic_version (version_num varchar(32) constraint alembic_version_pkc primary key);
insert into alembic_version values ('0011');
