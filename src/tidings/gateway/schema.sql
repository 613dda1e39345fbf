-- The schema `gateway` of a new installation: tables with their indexes and triggers, then functions.
-- Partitions are left out. This file is only for reading. `make reference` writes it from migrations/.


CREATE SEQUENCE callback_sequence;
CREATE SEQUENCE event_numbers;
CREATE VIEW migrations AS
 SELECT number
   FROM refuse_release_1() number(number);


CREATE TABLE api_keys (
    id uuid NOT NULL,
    name text NOT NULL,
    prefix text NOT NULL,
    digest bytea NOT NULL,
    scopes text[] NOT NULL,
    created_at timestamptz DEFAULT now() NOT NULL,
    revoked_at timestamptz,
    sandbox boolean DEFAULT false NOT NULL,
    role text,
    expires_at timestamptz,
    last_used_at timestamptz,
    created_by text,
    creator text,
    senders text[] DEFAULT '{}'::text[] NOT NULL,
    smtp_category text,
    smtp_priority text,
    smtp_confidential boolean DEFAULT false NOT NULL,
    CONSTRAINT api_keys_digest_key UNIQUE (digest),
    CONSTRAINT api_keys_pkey PRIMARY KEY (id)
);


CREATE TABLE applied_migrations (
    number text CONSTRAINT migrations_number_not_null NOT NULL,
    run_at timestamptz DEFAULT now() CONSTRAINT migrations_run_at_not_null NOT NULL,
    CONSTRAINT migrations_pkey PRIMARY KEY (number)
);


CREATE TABLE attachment_uses (
    notification_id uuid NOT NULL,
    attachment_id uuid NOT NULL,
    CONSTRAINT attachment_uses_pkey PRIMARY KEY (notification_id, attachment_id),
    CONSTRAINT attachment_uses_attachment_id_fkey FOREIGN KEY (attachment_id)
        REFERENCES attachments(id) ON DELETE CASCADE
);
CREATE INDEX attachment_uses_by_attachment ON attachment_uses (attachment_id);


CREATE TABLE attachments (
    id uuid NOT NULL,
    notification_id uuid NOT NULL,
    filename text NOT NULL,
    content_type text NOT NULL,
    content_id text,
    content bytea NOT NULL,
    CONSTRAINT attachments_pkey PRIMARY KEY (id)
);
ALTER TABLE attachments ALTER COLUMN content SET STORAGE EXTERNAL;
CREATE INDEX attachments_by_notification ON attachments (notification_id);


CREATE TABLE audit_log (
    id uuid NOT NULL,
    at timestamptz NOT NULL,
    actor text NOT NULL,
    action text NOT NULL,
    subject text NOT NULL,
    detail jsonb NOT NULL,
    correlation_id text,
    CONSTRAINT audit_log_pkey PRIMARY KEY (id)
);
CREATE INDEX audit_log_by_action ON audit_log (action, id);
CREATE INDEX audit_log_by_actor ON audit_log (actor, id);
CREATE INDEX audit_log_by_correlation ON audit_log (correlation_id, id);
CREATE INDEX audit_log_by_subject ON audit_log (subject, id);
CREATE INDEX audit_log_by_time ON audit_log (at);
CREATE TRIGGER audit_log_is_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON audit_log
    FOR EACH STATEMENT
    EXECUTE FUNCTION refuse_change_of_audit_log();


CREATE TABLE broadcast_changes (
    broadcast_id uuid NOT NULL,
    status text NOT NULL,
    reason text NOT NULL,
    change integer NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');
ALTER TABLE broadcast_changes REPLICA IDENTITY FULL;


CREATE TABLE broadcast_counts (
    broadcast_id uuid NOT NULL,
    status text NOT NULL,
    reason text NOT NULL,
    count bigint NOT NULL,
    CONSTRAINT broadcast_counts_pkey PRIMARY KEY (broadcast_id, status, reason),
    CONSTRAINT broadcast_counts_broadcast_id_fkey FOREIGN KEY (broadcast_id)
        REFERENCES broadcasts(id) ON DELETE CASCADE
);


CREATE TABLE broadcast_drafts (
    id uuid NOT NULL,
    owner text NOT NULL,
    name text,
    form_values jsonb,
    revision integer DEFAULT 1 NOT NULL,
    broadcast_id uuid,
    updated_by text NOT NULL,
    created_at timestamptz NOT NULL,
    updated_at timestamptz NOT NULL,
    check_at timestamptz NOT NULL,
    CONSTRAINT broadcast_drafts_pkey PRIMARY KEY (id)
);
CREATE INDEX broadcast_drafts_due ON broadcast_drafts (check_at);
CREATE INDEX broadcast_drafts_unsent ON broadcast_drafts (id)
    WHERE ((broadcast_id IS NULL) AND (form_values IS NOT NULL));


CREATE TABLE broadcast_dry_runs (
    id uuid NOT NULL,
    owner text NOT NULL,
    audience text NOT NULL,
    status text NOT NULL,
    status_because text,
    tally jsonb,
    plan jsonb NOT NULL,
    due_at timestamptz NOT NULL,
    created_at timestamptz NOT NULL,
    finished_at timestamptz,
    CONSTRAINT broadcast_dry_runs_pkey PRIMARY KEY (id)
);
CREATE INDEX broadcast_dry_runs_due ON broadcast_dry_runs (due_at);


CREATE TABLE broadcast_recipients (
    user_id uuid NOT NULL,
    broadcast_id uuid NOT NULL,
    address uuid,
    due_at timestamptz,
    round integer,
    skipped text,
    cancelled_by_pause uuid,
    shared_address uuid,
    shared_due_at timestamptz,
    holder_notification uuid,
    CONSTRAINT broadcast_recipients_broadcast_id_address_key UNIQUE (broadcast_id, address),
    CONSTRAINT broadcast_recipients_pkey PRIMARY KEY (user_id, broadcast_id) WITH (fillfactor='70'),
    CONSTRAINT broadcast_recipients_broadcast_id_fkey FOREIGN KEY (broadcast_id)
        REFERENCES broadcasts(id) ON DELETE CASCADE
);
CREATE INDEX broadcast_recipients_cancelled ON broadcast_recipients (cancelled_by_pause)
    WHERE (cancelled_by_pause IS NOT NULL);
CREATE INDEX broadcast_recipients_due ON broadcast_recipients (broadcast_id, due_at, user_id)
    WHERE (due_at IS NOT NULL);
CREATE INDEX broadcast_recipients_sharing ON broadcast_recipients (broadcast_id, shared_address)
    WHERE (shared_address IS NOT NULL);
CREATE INDEX broadcast_recipients_skipped ON broadcast_recipients (broadcast_id, user_id)
    WHERE (skipped IS NOT NULL);


CREATE TABLE broadcast_revisions (
    broadcast_id uuid NOT NULL,
    revision integer NOT NULL,
    last_round integer NOT NULL,
    notification jsonb NOT NULL,
    template_version integer,
    replaced_at timestamptz NOT NULL,
    CONSTRAINT broadcast_revisions_pkey PRIMARY KEY (broadcast_id, revision),
    CONSTRAINT broadcast_revisions_broadcast_id_fkey FOREIGN KEY (broadcast_id)
        REFERENCES broadcasts(id) ON DELETE CASCADE
);


CREATE TABLE broadcasts (
    id uuid NOT NULL,
    owner text NOT NULL,
    sandbox boolean NOT NULL,
    key text NOT NULL,
    fingerprint bytea NOT NULL,
    request jsonb NOT NULL,
    message jsonb NOT NULL,
    status text NOT NULL,
    status_because text,
    round integer DEFAULT 1 NOT NULL,
    starts_at timestamptz NOT NULL,
    listing_at timestamptz,
    listed_after uuid,
    listed_up_to uuid,
    due_at timestamptz,
    watched boolean DEFAULT true NOT NULL,
    first_notification uuid,
    last_watched uuid,
    active_seconds double precision DEFAULT 0 NOT NULL,
    active_since timestamptz,
    created_at timestamptz NOT NULL,
    started_at timestamptz,
    finished_at timestamptz,
    updated_at timestamptz NOT NULL,
    definitions json,
    warnings jsonb DEFAULT '[]'::jsonb NOT NULL,
    revision integer DEFAULT 1 NOT NULL,
    replacing_at timestamptz,
    retry_after uuid,
    retry_up_to uuid,
    warm_up_period jsonb,
    CONSTRAINT broadcasts_owner_key_key UNIQUE (owner, key),
    CONSTRAINT broadcasts_pkey PRIMARY KEY (id)
);
CREATE INDEX broadcasts_by_owner ON broadcasts (owner, id DESC);
CREATE INDEX broadcasts_due ON broadcasts (due_at) WHERE (due_at IS NOT NULL);
CREATE INDEX broadcasts_listing ON broadcasts (listing_at) WHERE (listing_at IS NOT NULL);
CREATE INDEX broadcasts_replacing ON broadcasts (replacing_at) WHERE (replacing_at IS NOT NULL);
CREATE INDEX broadcasts_retrying ON broadcasts (id) WHERE (retry_up_to IS NOT NULL);
CREATE TRIGGER revisions_are_redacted AFTER UPDATE OF message ON broadcasts
    FOR EACH ROW
    WHEN ((new.message = '{}'::jsonb))
    EXECUTE FUNCTION redact_revisions();


CREATE TABLE callback_deliveries (
    id uuid NOT NULL,
    endpoint_id uuid NOT NULL,
    event_id uuid NOT NULL,
    type text NOT NULL,
    notification_id uuid,
    body bytea NOT NULL,
    status text NOT NULL,
    attempts smallint DEFAULT 0 NOT NULL,
    log jsonb DEFAULT '[]'::jsonb NOT NULL,
    created_at timestamptz NOT NULL,
    due_at timestamptz,
    CONSTRAINT callback_deliveries_endpoint_id_event_id_key UNIQUE (endpoint_id, event_id),
    CONSTRAINT callback_deliveries_pkey PRIMARY KEY (id)
);
CREATE INDEX callback_deliveries_by_notification ON callback_deliveries (notification_id)
    WHERE (notification_id IS NOT NULL);
CREATE INDEX callback_deliveries_by_status ON callback_deliveries (endpoint_id, status, id);
CREATE INDEX callback_deliveries_due ON callback_deliveries (endpoint_id, due_at) WHERE (status = 'pending');
CREATE INDEX callback_deliveries_listed ON callback_deliveries (endpoint_id, id DESC);
CREATE INDEX callback_deliveries_of_destinations ON callback_deliveries ("substring"(encode(body, 'escape'),
        '"user_id":"([^"]*)"'))
    WHERE (type = 'destination.removed');
CREATE INDEX callback_deliveries_of_replies ON callback_deliveries (event_id) WHERE (type = 'reply.received');
CREATE INDEX callback_deliveries_old ON callback_deliveries (created_at);
CREATE INDEX callback_deliveries_undone ON callback_deliveries (endpoint_id, created_at)
    WHERE (status = ANY (ARRAY['failed', 'missed']));


CREATE TABLE callback_endpoints (
    id uuid NOT NULL,
    owner text NOT NULL,
    url text NOT NULL,
    events text[] NOT NULL,
    channels text[] NOT NULL,
    description text,
    status text NOT NULL,
    status_because text,
    secret text NOT NULL,
    old_secret text,
    old_secret_until timestamptz,
    failures integer DEFAULT 0 NOT NULL,
    failing_since timestamptz,
    rest_until timestamptz,
    created_at timestamptz NOT NULL,
    updated_at timestamptz NOT NULL,
    name text,
    last_failure jsonb,
    older_secrets text[] DEFAULT '{}'::text[] NOT NULL,
    leased_by uuid,
    leased_until timestamptz,
    CONSTRAINT callback_endpoints_pkey PRIMARY KEY (id)
);
CREATE UNIQUE INDEX callback_endpoints_by_name ON callback_endpoints (owner, name);
CREATE INDEX callback_endpoints_by_owner ON callback_endpoints (owner, id);


CREATE TABLE cancelled_keys (
    digest bytea NOT NULL,
    owner text NOT NULL,
    cancelled_at timestamptz NOT NULL,
    CONSTRAINT cancelled_keys_pkey PRIMARY KEY (digest, owner)
);
CREATE INDEX cancelled_keys_by_time ON cancelled_keys (cancelled_at);


CREATE TABLE data_life (
    only_row boolean DEFAULT true NOT NULL,
    redacted_up_to uuid DEFAULT '00000000-0000-0000-0000-000000000000'::uuid NOT NULL,
    heard_up_to bigint DEFAULT 0 NOT NULL,
    CONSTRAINT data_life_only_row_check CHECK (only_row),
    CONSTRAINT data_life_pkey PRIMARY KEY (only_row)
);


CREATE TABLE dead_letters (
    id uuid NOT NULL,
    fingerprint bytea NOT NULL,
    notification_id uuid,
    queue text NOT NULL,
    reason text NOT NULL,
    detail text NOT NULL,
    body bytea NOT NULL,
    headers jsonb NOT NULL,
    recorded_at timestamptz NOT NULL,
    cause text DEFAULT '' NOT NULL,
    channel text,
    user_id text,
    template_id text,
    expires_at timestamptz,
    edits jsonb,
    replayed_as uuid[] DEFAULT '{}'::uuid[] NOT NULL,
    revision integer DEFAULT 0 NOT NULL,
    redacted_at timestamptz,
    last_provider text,
    secrets_until timestamptz,
    CONSTRAINT dead_letters_fingerprint_key UNIQUE (fingerprint),
    CONSTRAINT dead_letters_pkey PRIMARY KEY (id)
);
CREATE INDEX dead_letters_by_notification ON dead_letters (notification_id);
CREATE INDEX dead_letters_by_odd_user ON dead_letters ("right"(regexp_replace(lower(user_id), '[^0-9a-f]', '',
        'g'), 32))
    WHERE (((user_id <> lower(user_id)) OR (user_id !~~ '________-____-____-____-____________')) AND (user_id
        <> 'erased'));
CREATE INDEX dead_letters_by_provider ON dead_letters (last_provider, id);
CREATE INDEX dead_letters_by_reason ON dead_letters (reason, id);
CREATE INDEX dead_letters_by_reason_and_channel ON dead_letters (reason, channel, id);
CREATE INDEX dead_letters_by_template ON dead_letters (template_id, id);
CREATE INDEX dead_letters_by_user ON dead_letters (user_id, id);
CREATE INDEX dead_letters_unredacted ON dead_letters (id) WHERE (redacted_at IS NULL);
CREATE INDEX dead_letters_with_secrets ON dead_letters (secrets_until) WHERE (secrets_until IS NOT NULL);


CREATE TABLE dedupe_keys (
    owner text NOT NULL,
    key text NOT NULL,
    notification_id uuid NOT NULL,
    expires_at timestamptz NOT NULL,
    user_id text NOT NULL,
    CONSTRAINT dedupe_keys_pkey PRIMARY KEY (owner, key, user_id)
);
CREATE INDEX dedupe_keys_expired ON dedupe_keys (expires_at);


CREATE TABLE digest_changes (
    number bigint NOT NULL,
    digest_id uuid NOT NULL,
    user_id text NOT NULL,
    is_outdated boolean NOT NULL,
    CONSTRAINT digest_changes_pkey PRIMARY KEY (number)
);
ALTER TABLE digest_changes ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY;


CREATE TABLE digest_periods (
    category text NOT NULL,
    period text NOT NULL,
    noted_at timestamptz NOT NULL,
    followed_at timestamptz NOT NULL,
    CONSTRAINT digest_periods_pkey PRIMARY KEY (category)
);


CREATE TABLE erasures (
    user_id uuid NOT NULL,
    erased_at timestamptz NOT NULL,
    cancelled integer DEFAULT 0 NOT NULL,
    redacted integer DEFAULT 0 NOT NULL,
    applied_at timestamptz,
    look_again_at timestamptz,
    CONSTRAINT erasures_pkey PRIMARY KEY (user_id)
);
CREATE INDEX erasures_open ON erasures (look_again_at) WHERE (look_again_at IS NOT NULL);
CREATE TRIGGER removals_are_forgotten AFTER INSERT OR UPDATE ON erasures
    FOR EACH ROW
    EXECUTE FUNCTION forget_removals();


CREATE TABLE events (
    notification_id uuid NOT NULL,
    attempt smallint NOT NULL,
    status text NOT NULL,
    at timestamptz NOT NULL,
    reason text,
    detail text,
    provider text,
    provider_ref text,
    next_attempt_at timestamptz,
    target text,
    number bigint DEFAULT nextval('event_numbers'::regclass),
    transaction bigint DEFAULT ((pg_current_xact_id())::text)::bigint,
    trace jsonb,
    recipient jsonb,
    subject text
)
PARTITION BY RANGE (notification_id);
ALTER TABLE events REPLICA IDENTITY FULL;
CREATE UNIQUE INDEX events_identity ON events (notification_id, attempt, status, COALESCE(reason, ''),
        COALESCE(target, ''));
CREATE INDEX events_in_order ON events (transaction, number) WHERE (transaction IS NOT NULL);
CREATE TRIGGER events_are_announced AFTER INSERT ON events
    FOR EACH STATEMENT
    EXECUTE FUNCTION announce_events();


CREATE TABLE followed_moves (
    only_row boolean DEFAULT true NOT NULL,
    heard_up_to bigint DEFAULT 0 NOT NULL,
    CONSTRAINT followed_moves_only_row_check CHECK (only_row),
    CONSTRAINT followed_moves_pkey PRIMARY KEY (only_row)
);


CREATE TABLE idempotency_keys (
    owner text NOT NULL,
    key text NOT NULL,
    fingerprint bytea NOT NULL,
    notification_id uuid NOT NULL,
    accepted_at timestamptz NOT NULL,
    request_id text NOT NULL,
    expires_at timestamptz NOT NULL,
    deduplicated boolean DEFAULT false NOT NULL,
    CONSTRAINT idempotency_keys_pkey PRIMARY KEY (owner, key)
);
CREATE INDEX idempotency_keys_expired ON idempotency_keys (expires_at);


CREATE TABLE installation (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    CONSTRAINT installation_pkey PRIMARY KEY (id)
);


CREATE TABLE kept_answers (
    owner text NOT NULL,
    key text NOT NULL,
    fingerprint bytea NOT NULL,
    claim uuid NOT NULL,
    leased_until timestamptz NOT NULL,
    expires_at timestamptz NOT NULL,
    sealed bytea,
    CONSTRAINT kept_answers_pkey PRIMARY KEY (owner, key)
);
CREATE INDEX kept_answers_expiring ON kept_answers (expires_at);


CREATE TABLE kept_secrets (
    notification_id uuid NOT NULL,
    until timestamptz NOT NULL,
    CONSTRAINT kept_secrets_pkey PRIMARY KEY (notification_id)
);
CREATE INDEX kept_secrets_due ON kept_secrets (until);


CREATE TABLE merges (
    number bigint NOT NULL,
    user_id text NOT NULL,
    merged_into text NOT NULL,
    merged_at timestamptz NOT NULL,
    CONSTRAINT merges_pkey PRIMARY KEY (number),
    CONSTRAINT merges_user_id_key UNIQUE (user_id)
);
CREATE INDEX merges_by_remaining_user ON merges (merged_into);
CREATE INDEX merges_by_time ON merges (merged_at);


CREATE TABLE notifications (
    id uuid NOT NULL,
    owner text NOT NULL,
    request_id text NOT NULL,
    channel text NOT NULL,
    user_id text NOT NULL,
    template_id text NOT NULL,
    status text NOT NULL,
    reason text,
    message jsonb NOT NULL,
    headers jsonb NOT NULL,
    accepted_at timestamptz NOT NULL,
    queued_at timestamptz,
    updated_at timestamptz NOT NULL,
    dispatch_at timestamptz,
    replay_of uuid,
    send_at timestamptz,
    group_id uuid,
    fallback_of uuid,
    fallback_unless text,
    fallback_id uuid,
    schedule_id uuid,
    redacted_at timestamptz,
    provider text,
    broadcast_id uuid,
    shared_part bigint,
    topic text COLLATE pg_catalog."C",
    actor_id text,
    digest_key bytea,
    digest_id uuid,
    result_labels text,
    reactions smallint,
    retried_in uuid,
    expected_at timestamptz,
    fallback_delay interval,
    expects_no_receipt boolean,
    replace_key text,
    replace_fingerprint bytea,
    written_at timestamptz,
    CONSTRAINT notifications_pkey PRIMARY KEY (id)
)
PARTITION BY RANGE (id);
CREATE INDEX notifications_by_actor ON notifications (actor_id, id) WHERE (actor_id IS NOT NULL);
CREATE INDEX notifications_by_broadcast ON notifications (broadcast_id, status, id)
    WHERE (broadcast_id IS NOT NULL);
CREATE INDEX notifications_by_channel ON notifications (channel, id DESC);
CREATE INDEX notifications_by_channel_and_status ON notifications (channel, status, id)
    WHERE (status <> ALL (ARRAY['accepted', 'queued']));
CREATE INDEX notifications_by_digest ON notifications (digest_id, id) WHERE (digest_id IS NOT NULL);
CREATE INDEX notifications_by_digest_key ON notifications (digest_key, send_at, id)
    WHERE ((digest_key IS NOT NULL) AND (status = 'scheduled') AND (dispatch_at = send_at));
CREATE INDEX notifications_by_group ON notifications (group_id) WHERE (group_id IS NOT NULL);
CREATE INDEX notifications_by_odd_user ON notifications ("right"(regexp_replace(lower(user_id), '[^0-9a-f]',
        '', 'g'), 32))
    WHERE (((user_id <> lower(user_id)) OR (user_id !~~ '________-____-____-____-____________')) AND (user_id
        <> 'erased'));
CREATE INDEX notifications_by_original ON notifications (replay_of, id DESC) WHERE (replay_of IS NOT NULL);
CREATE INDEX notifications_by_reason ON notifications (reason, id DESC) WHERE (reason IS NOT NULL);
CREATE INDEX notifications_by_reason_and_rest ON notifications (reason, id, channel, status, template_id,
        user_id)
    WHERE (reason IS NOT NULL);
CREATE INDEX notifications_by_replace_key ON notifications (replace_key, user_id)
    WHERE (replace_key IS NOT NULL);
CREATE INDEX notifications_by_request ON notifications (request_id, id DESC);
CREATE INDEX notifications_by_schedule ON notifications (schedule_id, id DESC)
    WHERE (schedule_id IS NOT NULL);
CREATE INDEX notifications_by_status ON notifications (status, id DESC)
    WHERE (status <> ALL (ARRAY['sent', 'delivered']));
CREATE INDEX notifications_by_template ON notifications (template_id, id DESC);
CREATE INDEX notifications_by_template_and_status ON notifications (template_id, channel, status, id)
    WHERE (status <> ALL (ARRAY['accepted', 'queued']));
CREATE INDEX notifications_by_topic ON notifications (topic, id) WHERE (topic IS NOT NULL);
CREATE INDEX notifications_by_user ON notifications (user_id, id DESC);
CREATE INDEX notifications_by_user_and_status ON notifications (user_id, channel, status, id, template_id)
    WHERE (status <> ALL (ARRAY['accepted', 'queued']));
CREATE INDEX notifications_changed_late ON notifications (updated_at)
    WHERE (date_bin('7 days'::interval, updated_at, '2001-01-01 00:00:00+00'::timestamptz) >
        to_timestamp(((((('x' || translate("left"((id)::text, 13), '-', '')))::bit(48))::bigint /
        1000))::double precision));
CREATE INDEX notifications_due ON notifications (((message ->> 'priority')), dispatch_at)
    WHERE (dispatch_at IS NOT NULL);
CREATE INDEX notifications_expected ON notifications (GREATEST(updated_at, expected_at))
    WHERE ((status = ANY (ARRAY['queued', 'retrying', 'parked'])) AND (dispatch_at IS NULL));
CREATE INDEX notifications_held ON notifications (reason, id)
    WHERE (status = ANY (ARRAY['parked', 'retrying']));
CREATE INDEX notifications_of_due_digests ON notifications (send_at, digest_key)
    WHERE ((digest_key IS NOT NULL) AND (status = 'scheduled') AND (dispatch_at = send_at));
CREATE INDEX notifications_of_tests ON notifications (id DESC) WHERE ((message ->> 'sandbox'))::boolean;
CREATE INDEX notifications_of_tests_by_status ON notifications (channel, status, id)
    WHERE ((message ->> 'sandbox'))::boolean;
CREATE INDEX notifications_repeated ON notifications (request_id)
    WHERE ((replay_of IS NOT NULL) AND (broadcast_id IS NULL));
CREATE TRIGGER become_whole BEFORE UPDATE OF shared_part, dispatch_at, redacted_at ON notifications
    FOR EACH ROW
    WHEN (((old.shared_part IS NOT NULL) AND ((new.shared_part IS NULL) OR (new.dispatch_at IS NOT NULL) OR
        (new.redacted_at IS NOT NULL))))
    EXECUTE FUNCTION make_whole();
CREATE TRIGGER broadcasts_are_left BEFORE UPDATE OF status, reason ON notifications
    FOR EACH ROW
    WHEN (((new.status = 'cancelled') AND (old.broadcast_id IS NOT NULL) AND ((old.status IS DISTINCT FROM
        new.status) OR (old.reason IS DISTINCT FROM new.reason)) AND (new.user_id ~
        '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$')))
    EXECUTE FUNCTION leave_broadcast();
CREATE TRIGGER digest_changes_are_noted AFTER UPDATE OF status, reactions ON notifications
    FOR EACH ROW
    WHEN ((starts_with(new.request_id, 'digest-') AND (new.status <> ALL (ARRAY['accepted', 'scheduled',
        'queued', 'retrying', 'parked']))))
    EXECUTE FUNCTION note_digest_change();
CREATE TRIGGER forget_recipient BEFORE UPDATE OF redacted_at ON notifications
    FOR EACH ROW
    WHEN ((new.redacted_at IS NOT NULL))
    EXECUTE FUNCTION forget_recipient();
CREATE TRIGGER outcomes_are_counted AFTER UPDATE ON notifications
    REFERENCING OLD TABLE AS old_rows NEW TABLE AS new_rows
    FOR EACH STATEMENT
    EXECUTE FUNCTION count_outcomes();
CREATE TRIGGER results_are_counted AFTER UPDATE ON notifications
    REFERENCING OLD TABLE AS old_rows NEW TABLE AS new_rows
    FOR EACH STATEMENT
    EXECUTE FUNCTION count_results();
CREATE TRIGGER secrets_are_deleted BEFORE UPDATE OF status ON notifications
    FOR EACH ROW
    WHEN (((new.status <> ALL (ARRAY['accepted', 'scheduled', 'queued', 'retrying', 'parked'])) AND
        (old.status <> new.status) AND ((new.message -> 'secrets') <> '[]'::jsonb)))
    EXECUTE FUNCTION delete_secrets();


CREATE TABLE outcome_changes (
    hour timestamptz NOT NULL,
    sandbox boolean NOT NULL,
    channel text NOT NULL,
    template_id text NOT NULL,
    provider text NOT NULL,
    status text NOT NULL,
    change smallint NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');
ALTER TABLE outcome_changes REPLICA IDENTITY FULL;


CREATE TABLE outcome_totals (
    hour timestamptz NOT NULL,
    sandbox boolean NOT NULL,
    channel text NOT NULL,
    provider text NOT NULL,
    status text NOT NULL,
    count bigint NOT NULL,
    CONSTRAINT outcome_totals_pkey PRIMARY KEY (hour, sandbox, channel, provider, status)
);


CREATE TABLE outcomes (
    hour timestamptz NOT NULL,
    sandbox boolean NOT NULL,
    channel text NOT NULL,
    template_id text NOT NULL,
    provider text NOT NULL,
    status text NOT NULL,
    count bigint NOT NULL,
    CONSTRAINT outcomes_pkey PRIMARY KEY (hour, sandbox, channel, template_id, provider, status)
);


CREATE TABLE past_removals (
    user_id text NOT NULL,
    removal_id uuid NOT NULL,
    topic text NOT NULL COLLATE pg_catalog."C",
    removed_at timestamptz NOT NULL
);
ALTER TABLE past_removals REPLICA IDENTITY FULL;
CREATE INDEX past_removals_by_age ON past_removals (removal_id);
CREATE INDEX past_removals_by_user ON past_removals (user_id);


CREATE TABLE people (
    issuer text NOT NULL,
    subject text NOT NULL,
    owner text NOT NULL,
    name text NOT NULL,
    role text,
    signed_in_at timestamptz NOT NULL,
    CONSTRAINT people_name_key UNIQUE (name),
    CONSTRAINT people_owner_key UNIQUE (owner),
    CONSTRAINT people_pkey PRIMARY KEY (issuer, subject)
);


CREATE TABLE receiver_copies (
    broadcast_id uuid NOT NULL,
    due_at timestamptz DEFAULT now() NOT NULL,
    after uuid,
    began_at timestamptz,
    copied_at timestamptz,
    counts text,
    list bigint,
    CONSTRAINT receiver_copies_pkey PRIMARY KEY (broadcast_id),
    CONSTRAINT receiver_copies_broadcast_id_fkey FOREIGN KEY (broadcast_id)
        REFERENCES broadcasts(id) ON DELETE CASCADE
);
CREATE INDEX receiver_copies_due ON receiver_copies (due_at);


CREATE TABLE redactions_put_off (
    notification_id uuid NOT NULL,
    CONSTRAINT redactions_put_off_pkey PRIMARY KEY (notification_id)
);


CREATE TABLE removals (
    id uuid NOT NULL,
    user_ids text[] NOT NULL,
    topic text NOT NULL COLLATE pg_catalog."C",
    only_tests boolean NOT NULL,
    actor text NOT NULL,
    removed_at timestamptz NOT NULL,
    look_again_at timestamptz NOT NULL,
    CONSTRAINT removals_pkey PRIMARY KEY (id)
);
CREATE INDEX removals_due ON removals (look_again_at);
CREATE TRIGGER removals_are_remembered AFTER INSERT ON removals
    FOR EACH ROW
    EXECUTE FUNCTION remember_removal();


CREATE TABLE replaced_secrets (
    digest bytea NOT NULL,
    key_id uuid NOT NULL,
    valid_until timestamptz NOT NULL,
    CONSTRAINT replaced_secrets_pkey PRIMARY KEY (digest),
    CONSTRAINT replaced_secrets_key_id_fkey FOREIGN KEY (key_id) REFERENCES api_keys(id) ON DELETE CASCADE
);
CREATE INDEX replaced_secrets_by_key ON replaced_secrets (key_id);


CREATE TABLE replay_items (
    job_id uuid NOT NULL,
    dead_letter_id uuid NOT NULL,
    outcome text,
    notification_id uuid,
    leased_until timestamptz,
    CONSTRAINT replay_items_pkey PRIMARY KEY (job_id, dead_letter_id),
    CONSTRAINT replay_items_job_id_fkey FOREIGN KEY (job_id) REFERENCES replay_jobs(id) ON DELETE CASCADE
);
CREATE INDEX replay_items_open ON replay_items (job_id, dead_letter_id) WHERE (outcome IS NULL);


CREATE TABLE replay_jobs (
    id uuid NOT NULL,
    actor text NOT NULL,
    sandbox boolean NOT NULL,
    state text NOT NULL,
    filter jsonb NOT NULL,
    rate double precision NOT NULL,
    again boolean NOT NULL,
    skip_expired boolean NOT NULL,
    created_at timestamptz NOT NULL,
    finished_at timestamptz,
    due_at timestamptz NOT NULL,
    to_current_address boolean,
    CONSTRAINT replay_jobs_pkey PRIMARY KEY (id)
);
CREATE INDEX replay_jobs_running ON replay_jobs (due_at) WHERE (state = 'running');


CREATE TABLE result_changes (
    hour timestamptz NOT NULL,
    sandbox boolean NOT NULL,
    channel text NOT NULL,
    template_id text NOT NULL,
    broadcast_id uuid,
    labels text,
    status text NOT NULL,
    is_refused boolean,
    reactions smallint,
    change integer NOT NULL,
    is_digested boolean
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000');
ALTER TABLE result_changes REPLICA IDENTITY FULL;


CREATE TABLE results (
    level text NOT NULL COLLATE pg_catalog."C",
    hour timestamptz NOT NULL,
    sandbox boolean NOT NULL,
    channel text NOT NULL COLLATE pg_catalog."C",
    template_id text NOT NULL COLLATE pg_catalog."C",
    broadcast_id text NOT NULL COLLATE pg_catalog."C",
    category text NOT NULL COLLATE pg_catalog."C",
    sender text NOT NULL COLLATE pg_catalog."C",
    mailbox_provider text NOT NULL COLLATE pg_catalog."C",
    country text NOT NULL COLLATE pg_catalog."C",
    waiting integer NOT NULL,
    skipped integer NOT NULL,
    sent integer NOT NULL,
    delivered integer NOT NULL,
    returned integer NOT NULL,
    refused integer NOT NULL,
    failed integer NOT NULL,
    complained integer NOT NULL,
    unsubscribed integer NOT NULL,
    seen integer NOT NULL,
    clicked integer NOT NULL,
    parts integer NOT NULL,
    digested integer DEFAULT 0 NOT NULL,
    CONSTRAINT results_pkey PRIMARY KEY (level, hour, sandbox, channel, template_id, broadcast_id, category,
            sender, mailbox_provider, country)
)
WITH (fillfactor='90');
CREATE INDEX results_by_broadcast ON results (broadcast_id, level, hour) WHERE (broadcast_id <> '');
CREATE INDEX results_by_template ON results (template_id, level, hour) WHERE (template_id <> '');


CREATE TABLE schedules (
    id uuid NOT NULL,
    owner text NOT NULL,
    sandbox boolean NOT NULL,
    name text,
    rrule text NOT NULL,
    start_at_local timestamp without time zone NOT NULL,
    time_zone text,
    notification jsonb NOT NULL,
    status text NOT NULL,
    paused_because text,
    zone text NOT NULL,
    next_local timestamp without time zone,
    next_at timestamptz,
    due_at timestamptz,
    made bigint DEFAULT 0 NOT NULL,
    skipped bigint DEFAULT 0 NOT NULL,
    refusals smallint DEFAULT 0 NOT NULL,
    last_problem jsonb,
    created_at timestamptz NOT NULL,
    updated_at timestamptz NOT NULL,
    began_at timestamptz,
    key_order text,
    CONSTRAINT schedules_pkey PRIMARY KEY (id)
);
CREATE INDEX schedules_by_odd_user ON schedules ("right"(regexp_replace(lower((notification ->> 'user_id')),
        '[^0-9a-f]', '', 'g'), 32))
    WHERE ((((notification ->> 'user_id') <> lower((notification ->> 'user_id'))) OR ((notification ->>
        'user_id') !~~ '________-____-____-____-____________')) AND ((notification ->> 'user_id') <>
        'erased'));
CREATE INDEX schedules_by_owner ON schedules (owner, id DESC);
CREATE INDEX schedules_by_recipient ON schedules (((notification ->> 'user_id')));
CREATE INDEX schedules_by_template ON schedules (COALESCE((notification ->> 'template_id'), 'inline-content'),
        id);
CREATE INDEX schedules_due ON schedules (due_at) WHERE (due_at IS NOT NULL);
CREATE INDEX schedules_ongoing ON schedules (owner) WHERE (status <> 'ended');


CREATE TABLE send_claims (
    notification_id uuid NOT NULL,
    target text NOT NULL,
    owner text NOT NULL,
    call bigint NOT NULL,
    provider text,
    entry text,
    changed_at timestamptz NOT NULL,
    expires_at timestamptz NOT NULL,
    CONSTRAINT send_claims_pkey PRIMARY KEY (notification_id, target)
);
CREATE INDEX send_claims_by_expiry ON send_claims (expires_at);


CREATE TABLE sessions (
    id uuid NOT NULL,
    digest bytea NOT NULL,
    person text NOT NULL,
    role text,
    api_key_id uuid,
    started_at timestamptz NOT NULL,
    ends_at timestamptz NOT NULL,
    secret_digest bytea,
    owner text NOT NULL,
    scopes text[] DEFAULT '{}'::text[] NOT NULL,
    CONSTRAINT sessions_digest_key UNIQUE (digest),
    CONSTRAINT sessions_pkey PRIMARY KEY (id),
    CONSTRAINT sessions_api_key_id_fkey FOREIGN KEY (api_key_id) REFERENCES api_keys(id) ON DELETE CASCADE
);
CREATE INDEX sessions_ending ON sessions (ends_at);


CREATE TABLE shared_parts (
    id bigint NOT NULL,
    first_id uuid NOT NULL,
    last_id uuid NOT NULL,
    message jsonb NOT NULL,
    trace jsonb,
    CONSTRAINT shared_parts_pkey PRIMARY KEY (id)
);
ALTER TABLE shared_parts ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY;
CREATE INDEX shared_parts_by_age ON shared_parts (last_id);


CREATE TABLE signing_keys (
    id text NOT NULL,
    public_key bytea NOT NULL,
    sealed_private_key bytea NOT NULL,
    created_at timestamptz NOT NULL,
    retired_at timestamptz,
    CONSTRAINT signing_keys_pkey PRIMARY KEY (id)
);
CREATE UNIQUE INDEX signing_keys_in_use ON signing_keys ((true)) WHERE (retired_at IS NULL);


CREATE TABLE stored_keys (
    name text NOT NULL,
    sealed bytea NOT NULL,
    CONSTRAINT stored_keys_pkey PRIMARY KEY (name)
);


CREATE TABLE stored_responses (
    owner text NOT NULL,
    key text NOT NULL,
    expires_at timestamptz NOT NULL,
    response bytea NOT NULL,
    CONSTRAINT stored_responses_pkey PRIMARY KEY (owner, key, expires_at)
);
CREATE INDEX stored_responses_expired ON stored_responses (expires_at);


CREATE TABLE unneeded_fallbacks (
    id uuid NOT NULL,
    reason text,
    detail text NOT NULL,
    due_at timestamptz NOT NULL,
    CONSTRAINT unneeded_fallbacks_pkey PRIMARY KEY (id)
);
CREATE INDEX unneeded_fallbacks_by_time ON unneeded_fallbacks (due_at);


CREATE TABLE withdrawn_digests (
    id uuid NOT NULL,
    user_id text NOT NULL,
    CONSTRAINT withdrawn_digests_pkey PRIMARY KEY (id)
);


CREATE FUNCTION announce_events() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    if (case when pg_try_advisory_xact_lock_shared(hashtext('tidings-gateway-events')) then exists (
        select from pg_stat_get_activity(null) where application_name = 'tidings-gateway-events'
            and datid = (select oid from pg_database where datname = current_database())
    ) else true end) then
        perform pg_notify('tidings_events', '');
    end if;
    return null;
end
$$;


CREATE FUNCTION broadcast_of(notification uuid) RETURNS uuid
    LANGUAGE plpgsql STABLE STRICT
    SET search_path TO 'gateway'
    SET enable_seqscan TO 'off'
    AS $$
begin
    return coalesce(
        broadcast_id, retried_in, broadcast_of(replay_of),
        (whole_message(message, shared_part, id, user_id) #>> '{email,broadcast_id}')::uuid,
        (select r.broadcast_id from broadcast_recipients r where cancelled_by_pause = notification)
    ) from notifications where id = notification and message ->> 'priority' = 'bulk';
end
$$;


CREATE FUNCTION count_outcomes() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    with moved as materialized (
        select date_trunc('hour', accepted_at, 'UTC') as hour, accepted_at >= '-infinity' as is_counted, sandbox,
            channel, template_id, provider, broadcast_id, status, reason, sum(change) as change
        from (
            select accepted_at, message ->> 'sandbox' as sandbox, channel, template_id, provider, broadcast_id,
                status, reason, -1 as change
            from old_rows where status not in ('accepted', 'scheduled', 'queued')
            union all
            select accepted_at, message ->> 'sandbox', channel, template_id, provider, broadcast_id,
                status, reason, 1
            from new_rows where status not in ('accepted', 'scheduled', 'queued')
        ) as each
        group by 1, 2, 3, 4, 5, 6, 7, 8, 9 having sum(change) <> 0
    ), of_broadcasts as (
        insert into gateway.broadcast_changes
        select broadcast_id, status,
            case when status in ('sent', 'delivered') then '' else coalesce(reason, '') end, change
        from moved where broadcast_id is not null
    )
    -- A change is a `smallint`, so a larger one takes several rows.
    insert into gateway.outcome_changes
    select hour, coalesce(sandbox::boolean, false), channel, template_id, coalesce(provider, ''), case reason when 'digested' then reason else status end,
        sign(change) * least(rest, 32767)
    from moved, lateral (select generate_series(abs(change), 1, -32767)) as parts (rest) where is_counted;
    return null;
end
$$;


CREATE FUNCTION count_results() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    insert into gateway.result_changes (
        hour, sandbox, channel, template_id, broadcast_id, labels, status, is_refused, is_digested, reactions, change
    )
    select date_bin('1 hour', accepted_at, timestamptz 'epoch'), coalesce(sandbox::boolean, false), channel,
        template_id, coalesce(broadcast_id, retried_in), result_labels, status, reason = 'recipient_refused',
        reason = 'digested', reactions, sum(change)
    from (
        select accepted_at, message ->> 'sandbox' as sandbox, channel, template_id, broadcast_id, retried_in,
            result_labels, status, reason, reactions, -1 as change
        from old_rows where status not in ('accepted', 'scheduled', 'queued')
            and (template_id <> 'inline-content' or not message ? 'provider_under_test')
        union all
        select accepted_at, message ->> 'sandbox', channel, template_id, broadcast_id, retried_in,
            result_labels, status, reason, reactions, 1
        from new_rows where status not in ('accepted', 'scheduled', 'queued')
            and (template_id <> 'inline-content' or not message ? 'provider_under_test')
    ) as each
    where accepted_at >= gateway.results_begin()
        and (retried_in is null or status in ('sent', 'delivered', 'bounced') or reason = 'recipient_refused')
    group by 1, 2, 3, 4, 5, 6, 7, 8, 9, 10 having sum(change) <> 0;
    return null;
end
$$;


CREATE FUNCTION delete_secrets() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    if new.status in ('failed', 'dead_lettered') then
        insert into gateway.kept_secrets values
            (new.id, least(now() + interval '24 hours', (new.message ->> 'expires_at')::timestamptz))
        on conflict do nothing;
    else
        update gateway.kept_secrets set until = now() where notification_id = new.id;
        new.message := gateway.without_secrets(new.message);
        new.dispatch_at := null;
    end if;
    return new;
end
$$;


CREATE FUNCTION deleted_secrets(message jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$
    select coalesce(jsonb_agg(path), '[]') from jsonb_array_elements(message -> 'secrets') as path
    where coalesce(message #> array(select jsonb_array_elements_text(path)), 'null') = 'null'
$$;


CREATE FUNCTION forget_recipient() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    new.message := new.message - 'address' - 'guest_name';
    update events set recipient = null where notification_id = new.id and recipient is not null;
    return new;
end
$$;


CREATE FUNCTION forget_removals() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'gateway'
    AS $$
begin
    delete from past_removals where user_id = new.user_id::text;
    return null;
end
$$;


CREATE FUNCTION included_in(digest uuid, its_message jsonb, of_user text) RETURNS SETOF notifications
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $_$
    select e.* from (
        select id from notifications where digest_id = included_in.digest
        union
        select (listed #>> '{}')::uuid from jsonb_path_query(
            included_in.its_message,
            '$.variables.events[*].id ? (@ like_regex "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$")'
        ) as listed
    ) as included (event_id)
    cross join lateral (select * from notifications where id = event_id offset 0) as e
    where e.digest_id is not null and e.user_id = included_in.of_user
$_$;


CREATE FUNCTION is_cancelled(asked uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'gateway'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
begin
    return (
        select status = 'cancelled' and reason is distinct from 'not_needed' from notifications
        where id = asked limit 1
    ) is true;
end
$$;


CREATE FUNCTION leave_broadcast() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'gateway'
    AS $$
begin
    if make_due_again(new.id, new.user_id::uuid, new.broadcast_id) then
        insert into broadcast_changes values (old.broadcast_id, 'created', '', -1), (old.broadcast_id, 'pending', '', 1);
        new.retried_in := old.broadcast_id;
        new.broadcast_id := null;
    end if;
    return new;
end
$$;


CREATE FUNCTION make_due_again(notification uuid, recipient uuid, of_broadcast uuid) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'gateway'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
begin
    update broadcast_recipients r
    set due_at = b.started_at, cancelled_by_pause = notification
    from broadcasts b
    where r.user_id = recipient
        and (r.user_id, r.broadcast_id) >= (recipient, of_broadcast)
        and (r.user_id, r.broadcast_id) <= (recipient, of_broadcast)
        and b.id = of_broadcast and r.round < b.round and r.due_at is null;
    return found;
end
$$;


CREATE FUNCTION make_whole() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'gateway'
    AS $$
begin
    new.message := whole_message(new.message, old.shared_part, new.id, new.user_id);
    new.shared_part := null;
    update events set trace = whole_trace(trace, old.shared_part, subject), subject = null
    where notification_id = new.id and trace = '[]';
    return new;
end
$$;


CREATE FUNCTION note_digest_change() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'gateway'
    AS $$
begin
    if new.message @> '{"of_events": {"some_have_fallbacks": true}}'
        or new.reason = 'digested' and new.message ? 'of_events' then
        insert into digest_changes (digest_id, user_id, is_outdated)
        values (new.id, new.user_id, new.reason is not distinct from 'digested');
    end if;
    return null;
end
$$;


CREATE FUNCTION other_notification_in(broadcast uuid, of_user text, original uuid) RETURNS TABLE(description
        text)
    LANGUAGE sql STABLE
    AS $$
    select min(coalesce(
        (
            select format('the notification %s (%s)', id, status)
            from notifications cross join reach_of(id, status, reason)
            where user_id = each_user_id
                and coalesce(
                    broadcast_id, retried_in, case when replay_of is not null then broadcast_of(id) end
                ) = other_notification_in.broadcast
                and may_reach and (id > other_notification_in.original or is_sent_or_waiting)
            limit 1
        ),
        (
            select 'a notification left to send' from broadcast_recipients
            where user_id = each_user_id::uuid
                and broadcast_id is not distinct from other_notification_in.broadcast
                and due_at is not null
        )
    ))
    from unnest(other_notification_in.of_user || other_user_ids(other_notification_in.of_user))
        as each_user_id
$$;


CREATE FUNCTION other_user_ids(asked text) RETURNS text[]
    LANGUAGE plpgsql STABLE
    SET search_path TO 'gateway'
    AS $$
declare
    remaining text := coalesce((select merged_into from merges where user_id = asked), asked);
begin
    return array_remove(remaining || array(select user_id from merges where merged_into = remaining), asked);
end
$$;


CREATE FUNCTION reach_of(notification uuid, its_status text, its_reason text) RETURNS TABLE(is_sent_or_waiting
        boolean, may_have_arrived boolean, may_reach boolean)
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    select is_sent_or_waiting, may_have_arrived,
        is_sent_or_waiting or reach_of.its_status <> 'bounced' and (
            coalesce(reach_of.its_reason, '') in ('outcome_unknown', 'delivery_limit', 'handler_failed')
            or may_have_arrived
        ) as may_reach
    from (
        select
            reach_of.its_status not in ('failed', 'bounced', 'dead_lettered', 'suppressed', 'expired', 'cancelled')
                as is_sent_or_waiting,
            (
                select true from events e
                where e.notification_id = reach_of.notification and e.reason = 'outcome_unknown' limit 1
            ) is true as may_have_arrived
    ) as known
$$;


CREATE FUNCTION receipts_of(owners text[], keys text[]) RETURNS TABLE(owner text, key text, fingerprint bytea,
        notification_id uuid, accepted_at timestamptz, request_id text, expires_at timestamptz, deduplicated
        boolean, scheduled boolean, response bytea)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
begin
    return query
    select k.owner, k.key, k.fingerprint, k.notification_id, k.accepted_at, k.request_id, k.expires_at,
        k.deduplicated,
        (select n.send_at from notifications n where n.id = k.notification_id limit 1) is not null,
        (select r.response from stored_responses r where (r.owner, r.key, r.expires_at) = (k.owner, k.key, k.expires_at))
    from unnest(owners, keys) as wanted (owner, key), lateral (
        select * from idempotency_keys i where (i.owner, i.key) = (wanted.owner, wanted.key) limit 1
    ) as k;
end
$$;


CREATE FUNCTION recipient_in(broadcast uuid, of_user text) RETURNS TABLE(round integer, revision bigint,
        shared_address uuid, holder_notification uuid)
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    select r.round,
        case when r.round is not null then 1 + (
            select count(*) from broadcast_revisions
            where broadcast_id = recipient_in.broadcast and last_round < r.round
        ) end as revision,
        r.shared_address, r.holder_notification
    from (select case when length(recipient_in.of_user) = 36 then recipient_in.of_user end::uuid as user_id) as wanted
    join broadcast_recipients r on r.user_id = wanted.user_id
        and (r.user_id, r.broadcast_id) >= (wanted.user_id, recipient_in.broadcast)
        and (r.user_id, r.broadcast_id) <= (wanted.user_id, recipient_in.broadcast)
$$;


CREATE FUNCTION redact_revisions() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'gateway'
    AS $$
begin
    update broadcast_revisions set notification = (
        select jsonb_object_agg(key, value) from jsonb_each(notification)
        where key in ('channel', 'template_id', 'category', 'locale', 'topic')
    )
    where broadcast_id = new.id;
    return null;
end
$$;


CREATE FUNCTION refuse_change_of_audit_log() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    raise exception 'audit_log is append only';
end
$$;


CREATE FUNCTION refuse_release_1() RETURNS text
    LANGUAGE plpgsql
    AS $$ begin
    raise invalid_catalog_name using message =
        'This database belongs to Tidings 2.0 or later, and 1.x cannot use it. Start the newer release. '
        'To go back, restore the backup from before the upgrade into another database';
end $$;


CREATE FUNCTION remember_removal() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'gateway'
    AS $$
begin
    insert into past_removals select unnest(new.user_ids), new.id, new.topic, new.removed_at;
    return null;
end
$$;


CREATE FUNCTION repeats_of(original uuid) RETURNS TABLE(id uuid, may_reach boolean)
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    with recursive repeats as (
        select id, status, reason from notifications where replay_of = repeats_of.original
        union all
        select later.* from repeats cross join lateral (
            select id, status, reason from notifications where replay_of = repeats.id offset 0
        ) as later
    )
    select id, may_reach from repeats cross join reach_of(id, status, reason)
$$;


CREATE FUNCTION results_begin() RETURNS timestamptz
    LANGUAGE sql IMMUTABLE
    RETURN '-infinity'::timestamptz;


CREATE FUNCTION senders_of(owner text) RETURNS text[]
    LANGUAGE sql STABLE
    AS $_$
    select coalesce(
        (
            select senders from api_keys
            where id = case when owner ~ '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' then owner::uuid end
        ),
        '{}'
    )
$_$;


CREATE FUNCTION whole_message(own jsonb, part bigint, notification uuid, recipient text) RETURNS jsonb
    LANGUAGE sql STABLE
    RETURN CASE WHEN (part IS NULL) THEN own ELSE (SELECT (CASE WHEN ((whole_message.own #>
            '{variables,person}'::text[]) IS NULL) THEN (shared_parts.message || whole_message.own) ELSE
            (jsonb_set(shared_parts.message, '{variables,person}'::text[], (whole_message.own #>
            '{variables,person}'::text[])) || (whole_message.own - 'variables')) END ||
            jsonb_build_object('notification_id', whole_message.notification, 'user_id',
            whole_message.recipient)) FROM shared_parts WHERE (shared_parts.id = whole_message.part)) END;


CREATE FUNCTION whole_trace(own jsonb, part bigint, subject text) RETURNS jsonb
    LANGUAGE sql STABLE
    RETURN CASE WHEN (own IS DISTINCT FROM '[]'::jsonb) THEN own ELSE (SELECT jsonb_agg(CASE WHEN
            ((decisions.decision ->> 0) = 'subject') THEN ((decisions.decision - 2) ||
            jsonb_build_array(whole_trace.subject)) ELSE decisions.decision END ORDER BY decisions.place) AS
            jsonb_agg FROM shared_parts, LATERAL jsonb_array_elements(shared_parts.trace) WITH ORDINALITY
            decisions(decision, place) WHERE (shared_parts.id = whole_trace.part)) END;


CREATE FUNCTION without_secrets(message jsonb) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE
    AS $$
declare
    path jsonb;
begin
    for path in select jsonb_array_elements(message -> 'secrets') loop
        message := jsonb_set(message, array(select jsonb_array_elements_text(path)), 'null', false);
    end loop;
    return message;
end
$$;
