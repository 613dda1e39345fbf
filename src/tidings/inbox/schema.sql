-- The schema `inbox` of a new installation: tables with their indexes and triggers, then functions.
-- Partitions are left out. This file is only for reading. `make reference` writes it from migrations/.


CREATE VIEW migrations AS
 SELECT number
   FROM refuse_release_1() number(number);


CREATE TABLE applied_migrations (
    number text CONSTRAINT migrations_number_not_null NOT NULL,
    run_at timestamptz DEFAULT now() CONSTRAINT migrations_run_at_not_null NOT NULL,
    CONSTRAINT migrations_pkey PRIMARY KEY (number)
);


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


CREATE TABLE erased (
    user_id uuid NOT NULL,
    look_again_at timestamptz NOT NULL,
    until timestamptz NOT NULL,
    CONSTRAINT erased_pkey PRIMARY KEY (user_id)
);


CREATE TABLE erasures_read (
    number bigint NOT NULL
);
ALTER TABLE erasures_read REPLICA IDENTITY FULL;


CREATE TABLE inboxes (
    user_id uuid NOT NULL,
    sandbox boolean NOT NULL,
    revision bigint NOT NULL,
    closed_before uuid,
    CONSTRAINT inboxes_pkey PRIMARY KEY (user_id, sandbox)
);


CREATE TABLE items (
    user_id uuid NOT NULL,
    id uuid NOT NULL,
    sandbox boolean NOT NULL,
    arrived bigint NOT NULL,
    category text NOT NULL,
    content text NOT NULL,
    created_at timestamptz NOT NULL,
    expires_at timestamptz,
    seen_at timestamptz,
    read_at timestamptz,
    archived_at timestamptz,
    hidden boolean DEFAULT false NOT NULL,
    topic text COLLATE pg_catalog."C",
    request_id text COLLATE pg_catalog."C",
    owner text,
    CONSTRAINT items_pkey PRIMARY KEY (user_id, id)
);
CREATE UNIQUE INDEX items_by_arrival ON items (user_id, sandbox, arrived);
CREATE INDEX items_by_creation ON items (created_at);
CREATE INDEX items_by_request ON items (request_id) WHERE ((request_id IS NOT NULL) AND (NOT hidden));
CREATE INDEX items_by_topic ON items (topic) WHERE ((topic IS NOT NULL) AND (NOT hidden));
CREATE INDEX items_expiring ON items (expires_at, user_id, sandbox)
    WHERE ((expires_at IS NOT NULL) AND (NOT hidden));
CREATE INDEX items_expiring_of_person ON items (user_id, sandbox, expires_at)
    WHERE ((expires_at IS NOT NULL) AND (NOT hidden));
CREATE INDEX items_unread ON items (user_id, sandbox, arrived)
    WHERE ((read_at IS NULL) AND (archived_at IS NULL) AND (NOT hidden));
CREATE INDEX items_unseen ON items (user_id, sandbox)
    WHERE ((seen_at IS NULL) AND (archived_at IS NULL) AND (NOT hidden));
CREATE TRIGGER hide_if_closed BEFORE INSERT ON items FOR EACH ROW EXECUTE FUNCTION hide_if_closed();
CREATE TRIGGER note_late_messages AFTER INSERT ON items
    REFERENCING NEW TABLE AS added
    FOR EACH STATEMENT
    EXECUTE FUNCTION note_late_messages();


CREATE TABLE merges (
    number bigint NOT NULL,
    user_id uuid NOT NULL,
    merged_into uuid NOT NULL,
    is_due boolean DEFAULT true NOT NULL,
    CONSTRAINT merges_pkey PRIMARY KEY (number),
    CONSTRAINT merges_user_id_key UNIQUE (user_id)
);
CREATE INDEX merges_by_remaining_user ON merges (merged_into);
CREATE INDEX merges_due ON merges (number) WHERE is_due;


CREATE TABLE presses (
    user_id uuid NOT NULL,
    item_id uuid NOT NULL,
    action text NOT NULL,
    CONSTRAINT presses_pkey PRIMARY KEY (user_id, item_id, action),
    CONSTRAINT presses_user_id_item_id_fkey FOREIGN KEY (user_id, item_id)
        REFERENCES items(user_id, id) ON DELETE CASCADE
);


CREATE TABLE reports (
    number bigint NOT NULL,
    notification_id uuid NOT NULL,
    reason text NOT NULL,
    detail text,
    at timestamptz NOT NULL,
    CONSTRAINT reports_pkey PRIMARY KEY (number)
);
ALTER TABLE reports ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY;


CREATE FUNCTION hide_if_closed() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'inbox'
    AS $$
begin
    if new.id < (select closed_before from inboxes where user_id = new.user_id and sandbox = new.sandbox) then
        new.hidden := true;
        new.content := '';
    end if;
    return new;
end
$$;


CREATE FUNCTION note_late_messages() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'inbox'
    AS $$
begin
    update merges set is_due = true where user_id = any(array(select user_id from added)) and not is_due;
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
