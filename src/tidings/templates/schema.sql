-- The schema `templates` of a new installation: tables with their indexes and triggers, then functions.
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


CREATE TABLE drafts (
    template_id text NOT NULL,
    default_locale text NOT NULL,
    content jsonb NOT NULL,
    category text NOT NULL,
    schema jsonb,
    sample jsonb NOT NULL,
    variables jsonb NOT NULL,
    partials jsonb NOT NULL,
    saved_at timestamptz NOT NULL,
    locales text[] GENERATED ALWAYS AS (locales_of(content)) STORED NOT NULL,
    channels text[] GENERATED ALWAYS AS (channels_of(content)) STORED NOT NULL,
    words text GENERATED ALWAYS AS (lower(((template_id || ' ') || titles_of(content)))) STORED NOT NULL,
    when_ambiguous text DEFAULT 'retry' NOT NULL,
    saved_by text,
    chosen_channels jsonb DEFAULT '[]'::jsonb NOT NULL,
    fallback jsonb,
    provided jsonb DEFAULT '[]'::jsonb NOT NULL,
    expires_after jsonb,
    CONSTRAINT drafts_pkey PRIMARY KEY (template_id),
    CONSTRAINT drafts_template_id_fkey FOREIGN KEY (template_id) REFERENCES templates(id) ON DELETE CASCADE
);


CREATE TABLE installation (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    before_1_0_until timestamptz,
    CONSTRAINT installation_pkey PRIMARY KEY (id)
);


CREATE TABLE newest_leases (
    template_id text NOT NULL,
    until timestamptz NOT NULL,
    CONSTRAINT newest_leases_pkey PRIMARY KEY (template_id)
);


CREATE TABLE partials (
    name text NOT NULL,
    source text NOT NULL,
    updated_at timestamptz NOT NULL,
    pushed_hash text,
    CONSTRAINT partials_pkey PRIMARY KEY (name)
);


CREATE TABLE templates (
    id text NOT NULL,
    newest integer NOT NULL,
    archived_at timestamptz,
    pushed_hash text,
    CONSTRAINT templates_pkey PRIMARY KEY (id)
);


CREATE TABLE versions (
    template_id text NOT NULL,
    version integer NOT NULL,
    default_locale text NOT NULL,
    content jsonb NOT NULL,
    variables jsonb NOT NULL,
    created_at timestamptz NOT NULL,
    category text DEFAULT 'general' NOT NULL,
    schema jsonb,
    sample jsonb DEFAULT '{}'::jsonb NOT NULL,
    forms jsonb,
    partials jsonb DEFAULT '{}'::jsonb NOT NULL,
    locales text[] GENERATED ALWAYS AS (locales_of(content)) STORED NOT NULL,
    channels text[] GENERATED ALWAYS AS (channels_of(content)) STORED NOT NULL,
    words text GENERATED ALWAYS AS (lower(((template_id || ' ') || titles_of(content)))) STORED NOT NULL,
    when_ambiguous text DEFAULT 'retry' NOT NULL,
    note text,
    published_by text,
    chosen_channels jsonb DEFAULT '[]'::jsonb NOT NULL,
    fallback jsonb,
    provided jsonb DEFAULT '[]'::jsonb NOT NULL,
    expires_after jsonb,
    CONSTRAINT versions_version_check CHECK ((version > 0)),
    CONSTRAINT versions_pkey PRIMARY KEY (template_id, version),
    CONSTRAINT versions_template_id_fkey FOREIGN KEY (template_id) REFERENCES templates(id)
);
CREATE TRIGGER never_changes BEFORE UPDATE ON versions FOR EACH ROW EXECUTE FUNCTION refuse_change();


CREATE FUNCTION channels_of(content jsonb) RETURNS text[]
    LANGUAGE sql IMMUTABLE
    RETURN ARRAY(SELECT DISTINCT (part.key COLLATE "C") AS key FROM jsonb_each(channels_of.content) local(key,
            value), LATERAL jsonb_each(local.value) part(key, value) WHERE (jsonb_typeof(part.value) =
            'object') ORDER BY (part.key COLLATE "C"));


CREATE FUNCTION locales_of(content jsonb) RETURNS text[]
    LANGUAGE sql IMMUTABLE
    RETURN ARRAY(SELECT locale.locale FROM jsonb_object_keys(locales_of.content) locale(locale) ORDER BY
            (locale.locale COLLATE "C"));


CREATE FUNCTION predates_1_0(forms jsonb) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    RETURN (NOT (jsonb_path_query_first(forms, '$.*."email"?(@.type() == "object")'::jsonpath) ?
            'text_late'));


CREATE FUNCTION refuse_change() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    raise exception 'published versions never change' using errcode = 'insufficient_privilege';
end $$;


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


CREATE FUNCTION titles_of(content jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    RETURN (SELECT COALESCE(string_agg(concat_ws(' ', (part.value ->> 'subject'), (part.value ->> 'title')),
            ' ' ORDER BY local.key, part.key), '') AS "coalesce" FROM jsonb_each(titles_of.content) local(key,
            value), LATERAL jsonb_each(local.value) part(key, value));
