-- The schema `users` of a new installation: tables with their indexes and triggers, then functions.
-- Partitions are left out. This file is only for reading. `make reference` writes it from migrations/.


CREATE SEQUENCE contact_cache_paused_until;
CREATE VIEW migrations AS
 SELECT number
   FROM refuse_release_1() number(number);


CREATE TABLE address_salt (
    salt bytea NOT NULL
);
ALTER TABLE address_salt REPLICA IDENTITY FULL;
CREATE UNIQUE INDEX address_salt_by_salt ON address_salt (salt);


CREATE TABLE applied_migrations (
    number text CONSTRAINT migrations_number_not_null NOT NULL,
    run_at timestamptz DEFAULT now() CONSTRAINT migrations_run_at_not_null NOT NULL,
    CONSTRAINT migrations_pkey PRIMARY KEY (number)
);


CREATE TABLE audience_members (
    audience bigint NOT NULL,
    user_id uuid NOT NULL,
    CONSTRAINT audience_members_pkey PRIMARY KEY (audience, user_id)
);
CREATE INDEX audience_members_by_user ON audience_members (user_id);


CREATE TABLE audiences (
    id text NOT NULL,
    number bigint NOT NULL,
    name text NOT NULL,
    filter json,
    category text,
    last_optional_category text,
    former_categories jsonb,
    CONSTRAINT audiences_number_key UNIQUE (number),
    CONSTRAINT audiences_pkey PRIMARY KEY (id)
);
ALTER TABLE audiences ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY;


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
CREATE TRIGGER allow_required_after_report AFTER INSERT ON audit_log
    FOR EACH ROW
    WHEN (((new.action = 'suppression.added') AND (new.actor = 'email') AND ((new.detail ->> 'reason') =
        'complaint')))
    EXECUTE FUNCTION allow_required_after_report();
CREATE TRIGGER audit_log_is_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON audit_log
    FOR EACH STATEMENT
    EXECUTE FUNCTION refuse_change_of_audit_log();


CREATE TABLE broadcast_lists (
    broadcast_id uuid NOT NULL,
    number bigint DEFAULT nextval('audiences_number_seq'::regclass) NOT NULL,
    updated_at timestamptz DEFAULT now() NOT NULL,
    CONSTRAINT broadcast_lists_pkey PRIMARY KEY (broadcast_id)
);


CREATE TABLE categories (
    id text NOT NULL,
    name text NOT NULL,
    description text NOT NULL,
    required boolean NOT NULL,
    email boolean NOT NULL,
    push boolean NOT NULL,
    translations jsonb DEFAULT '{}'::jsonb NOT NULL,
    channels jsonb DEFAULT '{}'::jsonb NOT NULL,
    sender text,
    digest jsonb,
    CONSTRAINT categories_pkey PRIMARY KEY (id)
);


CREATE TABLE default_brand (
    only_row boolean DEFAULT true NOT NULL,
    name text,
    logo_url text,
    postal_address text,
    color text,
    reply_to text,
    CONSTRAINT default_brand_only_row_check CHECK (only_row),
    CONSTRAINT default_brand_pkey PRIMARY KEY (only_row)
);


CREATE TABLE deleted_audiences (
    number bigint NOT NULL,
    CONSTRAINT deleted_audiences_pkey PRIMARY KEY (number)
);


CREATE TABLE destination_news (
    id uuid NOT NULL,
    user_id uuid NOT NULL,
    destination jsonb NOT NULL,
    reason text NOT NULL,
    removed_at timestamptz DEFAULT now() NOT NULL,
    CONSTRAINT destination_news_pkey PRIMARY KEY (id)
);
CREATE INDEX destination_news_by_user ON destination_news (user_id);


CREATE TABLE destinations (
    id uuid NOT NULL,
    user_id uuid NOT NULL,
    provider text NOT NULL,
    name text,
    shown text NOT NULL,
    key text NOT NULL,
    sealed text NOT NULL,
    sealed_with bytea NOT NULL,
    created_at timestamptz DEFAULT now() NOT NULL,
    CONSTRAINT destinations_pkey PRIMARY KEY (id),
    CONSTRAINT destinations_user_id_key_key UNIQUE (user_id, key),
    CONSTRAINT destinations_user_id_fkey FOREIGN KEY (user_id) REFERENCES users(id) ON DELETE CASCADE
);
CREATE INDEX destinations_by_key ON destinations (key);


CREATE TABLE erased_addresses (
    digest bytea NOT NULL,
    CONSTRAINT erased_addresses_pkey PRIMARY KEY (digest)
);


CREATE TABLE erasures (
    number bigint NOT NULL,
    user_id uuid NOT NULL,
    erased_at timestamptz NOT NULL,
    CONSTRAINT erasures_pkey PRIMARY KEY (number)
);
ALTER TABLE erasures ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY;
CREATE TRIGGER forget_left_lists AFTER INSERT ON erasures FOR EACH ROW EXECUTE FUNCTION forget_left_lists();
CREATE TRIGGER forget_member AFTER INSERT ON erasures FOR EACH ROW EXECUTE FUNCTION forget_member();
CREATE TRIGGER forget_topics AFTER INSERT ON erasures FOR EACH ROW EXECUTE FUNCTION forget_topics();


CREATE TABLE followers (
    topic text NOT NULL COLLATE pg_catalog."C",
    user_id uuid NOT NULL,
    since timestamptz DEFAULT now() NOT NULL,
    CONSTRAINT followers_pkey PRIMARY KEY (topic, user_id)
);
CREATE INDEX followers_by_user ON followers (user_id, topic);


CREATE TABLE installation (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    CONSTRAINT installation_pkey PRIMARY KEY (id)
);


CREATE TABLE left_addresses (
    address text NOT NULL,
    user_id uuid NOT NULL,
    left_at timestamptz DEFAULT now() NOT NULL,
    CONSTRAINT left_addresses_pkey PRIMARY KEY (address)
);
CREATE INDEX left_addresses_by_user ON left_addresses (user_id);


CREATE TABLE left_lists (
    user_id uuid NOT NULL,
    audience bigint NOT NULL,
    channel text NOT NULL,
    category text NOT NULL,
    CONSTRAINT left_lists_pkey PRIMARY KEY (user_id, audience, channel, category)
);


CREATE TABLE merges (
    number bigint NOT NULL,
    user_id uuid NOT NULL,
    merged_into uuid NOT NULL,
    merged_at timestamptz DEFAULT now() NOT NULL,
    gave_external_id boolean DEFAULT false NOT NULL,
    CONSTRAINT merges_pkey PRIMARY KEY (number),
    CONSTRAINT merges_user_id_key UNIQUE (user_id)
);
ALTER TABLE merges ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY;


CREATE TABLE moves (
    user_id uuid NOT NULL,
    number bigint NOT NULL,
    CONSTRAINT moves_number_key UNIQUE (number),
    CONSTRAINT moves_pkey PRIMARY KEY (user_id)
);
ALTER TABLE moves ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY;


CREATE TABLE mutes (
    user_id uuid NOT NULL,
    topic text NOT NULL COLLATE pg_catalog."C",
    category text NOT NULL COLLATE pg_catalog."C",
    channel text NOT NULL COLLATE pg_catalog."C",
    unsubscribed_address bytea,
    muted_at timestamptz DEFAULT now(),
    CONSTRAINT mutes_pkey PRIMARY KEY (user_id, topic, category, channel)
);
CREATE INDEX mutes_by_address ON mutes (unsubscribed_address) WHERE (unsubscribed_address IS NOT NULL);
CREATE TRIGGER convert_marketing_click AFTER UPDATE OF unsubscribed_address ON mutes
    FOR EACH ROW
    WHEN (((new.category = 'marketing') AND (new.unsubscribed_address IS NOT NULL)))
    EXECUTE FUNCTION convert_marketing_click();


CREATE TABLE opt_outs (
    subject bytea NOT NULL,
    channel text NOT NULL,
    category text DEFAULT '' NOT NULL,
    said_at timestamptz DEFAULT now() NOT NULL,
    said_by uuid,
    narrowed_from text,
    CONSTRAINT opt_outs_pkey PRIMARY KEY (subject, channel, category)
);
CREATE INDEX opt_outs_by_author ON opt_outs (said_by) WHERE (said_by IS NOT NULL);
CREATE INDEX opt_outs_narrowed ON opt_outs (narrowed_from) WHERE (narrowed_from IS NOT NULL);
CREATE TRIGGER share_opt_out BEFORE INSERT ON opt_outs FOR EACH ROW EXECUTE FUNCTION share_opt_out();


CREATE TABLE opt_outs_to_spread (
    user_id uuid NOT NULL,
    CONSTRAINT opt_outs_to_spread_pkey PRIMARY KEY (user_id)
);


CREATE TABLE pending_erasures (
    erasure_id uuid NOT NULL,
    user_id uuid,
    address text,
    notification_ids uuid[] NOT NULL,
    erase_by timestamptz NOT NULL,
    actor text NOT NULL,
    CONSTRAINT pending_erasures_check CHECK ((num_nonnulls(user_id, address) = 1)),
    CONSTRAINT pending_erasures_address_key UNIQUE (address),
    CONSTRAINT pending_erasures_user_id_key UNIQUE (user_id)
);
ALTER TABLE pending_erasures REPLICA IDENTITY FULL;
CREATE INDEX pending_erasures_by_id ON pending_erasures (erasure_id);


CREATE TABLE push_tokens (
    id uuid NOT NULL,
    user_id uuid NOT NULL,
    provider text NOT NULL,
    token text NOT NULL,
    token_sha256 bytea NOT NULL,
    platform text,
    moved_from uuid,
    created_at timestamptz DEFAULT now() NOT NULL,
    registered_at timestamptz DEFAULT now() NOT NULL,
    subscription jsonb,
    locale text,
    time_zone text,
    CONSTRAINT push_tokens_pkey PRIMARY KEY (id),
    CONSTRAINT push_tokens_provider_token_sha256_key UNIQUE (provider, token_sha256),
    CONSTRAINT push_tokens_user_id_fkey FOREIGN KEY (user_id) REFERENCES users(id) ON DELETE CASCADE
);
CREATE INDEX push_tokens_by_user ON push_tokens (user_id);
CREATE TRIGGER normalise_token BEFORE INSERT ON push_tokens
    FOR EACH ROW
    WHEN ((new.provider <> 'webpush'))
    EXECUTE FUNCTION normalise_token();


CREATE TABLE removed_destinations (
    id uuid NOT NULL,
    user_id uuid NOT NULL,
    provider text NOT NULL,
    name text,
    shown text NOT NULL,
    reason text,
    removed_at timestamptz DEFAULT now() NOT NULL,
    CONSTRAINT removed_destinations_pkey PRIMARY KEY (id),
    CONSTRAINT removed_destinations_user_id_fkey FOREIGN KEY (user_id) REFERENCES users(id) ON DELETE CASCADE
);
CREATE INDEX removed_destinations_by_removal ON removed_destinations (removed_at);
CREATE INDEX removed_destinations_by_user ON removed_destinations (user_id);


CREATE TABLE removed_push_tokens (
    id uuid NOT NULL,
    user_id uuid NOT NULL,
    provider text NOT NULL,
    token text NOT NULL,
    platform text,
    reason text,
    created_at timestamptz NOT NULL,
    removed_at timestamptz DEFAULT now() NOT NULL,
    registered_at timestamptz,
    CONSTRAINT removed_push_tokens_pkey PRIMARY KEY (id),
    CONSTRAINT removed_push_tokens_user_id_fkey FOREIGN KEY (user_id) REFERENCES users(id) ON DELETE CASCADE
);
CREATE INDEX removed_push_tokens_by_removal ON removed_push_tokens (removed_at);
CREATE INDEX removed_push_tokens_by_token ON removed_push_tokens (token_digest(token));
CREATE INDEX removed_push_tokens_by_user ON removed_push_tokens (user_id);


CREATE TABLE replies (
    id uuid NOT NULL,
    digest bytea,
    phone text,
    "to" text,
    text text,
    provider text NOT NULL,
    user_id uuid,
    received_at timestamptz NOT NULL,
    deleted_at timestamptz,
    pending boolean DEFAULT true NOT NULL,
    media text[],
    treated_as text,
    sharer_ids uuid[],
    unconfirmed_ids uuid[],
    advertising_sender text,
    CONSTRAINT replies_digest_key UNIQUE (digest),
    CONSTRAINT replies_pkey PRIMARY KEY (id)
);
CREATE INDEX replies_by_phone ON replies (phone, id);
CREATE INDEX replies_by_sharer ON replies USING gin (sharer_ids) WITH (fastupdate=off)
    WHERE (sharer_ids IS NOT NULL);
CREATE INDEX replies_by_time ON replies (received_at) WHERE (deleted_at IS NULL);
CREATE INDEX replies_by_user ON replies (user_id);
CREATE INDEX replies_deleted ON replies (deleted_at) WHERE (deleted_at IS NOT NULL);
CREATE INDEX replies_pending ON replies (id) WHERE pending;
CREATE TRIGGER empty_reply BEFORE UPDATE OF deleted_at ON replies FOR EACH ROW EXECUTE FUNCTION empty_reply();


CREATE TABLE senders (
    id text NOT NULL,
    address text NOT NULL,
    name text NOT NULL,
    reply_to text,
    logo_url text,
    color text,
    sms jsonb DEFAULT '{}'::jsonb NOT NULL,
    postal_address text,
    CONSTRAINT senders_pkey PRIMARY KEY (id)
);


CREATE TABLE suppressed_destinations (
    id uuid NOT NULL,
    destination text NOT NULL,
    key text NOT NULL,
    reason text NOT NULL,
    source text NOT NULL,
    created_at timestamptz NOT NULL,
    expires_at timestamptz,
    CONSTRAINT suppressed_destinations_key_reason_key UNIQUE (key, reason),
    CONSTRAINT suppressed_destinations_pkey PRIMARY KEY (id)
);
CREATE INDEX suppressed_destinations_by_reason ON suppressed_destinations (reason, id);


CREATE TABLE suppressed_phones (
    id uuid NOT NULL,
    phone text NOT NULL,
    reason text NOT NULL,
    source text NOT NULL,
    created_at timestamptz NOT NULL,
    expires_at timestamptz,
    CONSTRAINT suppressed_phones_phone_reason_key UNIQUE (phone, reason),
    CONSTRAINT suppressed_phones_pkey PRIMARY KEY (id)
);
CREATE INDEX suppressed_phones_by_reason ON suppressed_phones (reason, id);


CREATE TABLE suppressions (
    id uuid NOT NULL,
    email text,
    token text,
    token_sha256 bytea,
    reason text NOT NULL,
    source text NOT NULL,
    created_at timestamptz NOT NULL,
    expires_at timestamptz,
    allows text,
    category text,
    tried_by uuid,
    next_try_at timestamptz,
    CONSTRAINT suppressions_check CHECK ((num_nonnulls(email, token) = 1)),
    CONSTRAINT suppressions_check1 CHECK (((token IS NULL) = (token_sha256 IS NULL))),
    CONSTRAINT suppressions_pkey PRIMARY KEY (id),
    CONSTRAINT suppressions_token_sha256_reason_key UNIQUE (token_sha256, reason)
);
CREATE UNIQUE INDEX suppressions_by_email ON suppressions (lower(email), reason);
CREATE INDEX suppressions_by_reason ON suppressions (reason, id);
CREATE TRIGGER allow_required_again BEFORE UPDATE OF allows ON suppressions
    FOR EACH ROW
    WHEN (((old.reason = 'complaint') AND (old.allows = 'required')))
    EXECUTE FUNCTION allow_required_again();
CREATE TRIGGER clear_suppression_cause BEFORE UPDATE OF source ON suppressions
    FOR EACH ROW
    EXECUTE FUNCTION clear_suppression_cause();
CREATE TRIGGER normalise_token BEFORE INSERT ON suppressions
    FOR EACH ROW
    WHEN ((new.token IS NOT NULL))
    EXECUTE FUNCTION normalise_token();


CREATE TABLE users (
    id uuid NOT NULL,
    external_id text,
    name text,
    email text,
    locale text,
    time_zone text,
    attributes jsonb DEFAULT '{}'::jsonb NOT NULL,
    preferences jsonb DEFAULT '{}'::jsonb NOT NULL,
    created_at timestamptz DEFAULT now() NOT NULL,
    updated_at timestamptz DEFAULT now() NOT NULL,
    erased_at timestamptz,
    phone text,
    readings jsonb DEFAULT '{}'::jsonb NOT NULL,
    taken_over_at timestamptz,
    set_at jsonb,
    former_addresses text[],
    merged_into uuid,
    confirmations jsonb,
    used_at timestamptz DEFAULT now() NOT NULL,
    origin text,
    CONSTRAINT users_external_id_key UNIQUE (external_id),
    CONSTRAINT users_pkey PRIMARY KEY (id)
);
CREATE INDEX users_by_age ON users (created_at DESC, id DESC) WHERE (erased_at IS NULL);
CREATE INDEX users_by_beginning_of_email ON users (search_form(email) text_pattern_ops)
    WHERE (erased_at IS NULL);
CREATE INDEX users_by_beginning_of_name ON users (search_form(name) text_pattern_ops)
    WHERE (erased_at IS NULL);
CREATE INDEX users_by_email ON users (lower(email), created_at DESC, id DESC) WHERE (erased_at IS NULL);
CREATE INDEX users_by_end_of_phone ON users (reverse(phone) text_pattern_ops)
    WHERE ((erased_at IS NULL) AND (phone IS NOT NULL));
CREATE INDEX users_by_former_address ON users USING gin (former_addresses) WITH (fastupdate=off)
    WHERE (former_addresses IS NOT NULL);
CREATE INDEX users_by_locale ON users (locale, created_at DESC, id DESC) WHERE (erased_at IS NULL);
CREATE INDEX users_by_merged_into ON users (merged_into) WHERE (merged_into IS NOT NULL);
CREATE INDEX users_by_phone ON users (phone text_pattern_ops, created_at DESC, id DESC)
    WHERE ((erased_at IS NULL) AND (phone IS NOT NULL));
CREATE INDEX users_by_words_of_name ON users USING gin (words_of(search_form(name))) WITH (fastupdate=off)
    WHERE ((erased_at IS NULL) AND (name IS NOT NULL));
CREATE TRIGGER begin_confirmations BEFORE INSERT OR UPDATE OF external_id ON users
    FOR EACH ROW
    WHEN (((new.external_id IS NOT NULL) AND (new.confirmations IS NULL) AND (new.erased_at IS NULL)))
    EXECUTE FUNCTION begin_confirmations();
CREATE TRIGGER drop_outdated_readings BEFORE UPDATE OF name, attributes, readings ON users
    FOR EACH ROW
    WHEN ((new.readings <> '{}'::jsonb))
    EXECUTE FUNCTION drop_outdated_readings();
CREATE TRIGGER end_confirmations BEFORE UPDATE OF email, phone, external_id, erased_at ON users
    FOR EACH ROW
    WHEN (((old.confirmations IS NOT NULL) AND ((((old.email IS DISTINCT FROM new.email) OR (old.phone IS
        DISTINCT FROM new.phone)) OR (old.external_id IS DISTINCT FROM new.external_id)) OR (old.erased_at IS
        DISTINCT FROM new.erased_at))))
    EXECUTE FUNCTION end_confirmations();
CREATE TRIGGER erase_destination_news AFTER UPDATE OF erased_at ON users
    FOR EACH ROW
    WHEN ((new.erased_at IS NOT NULL))
    EXECUTE FUNCTION erase_destination_news();
CREATE TRIGGER erase_destinations AFTER UPDATE OF erased_at ON users
    FOR EACH ROW
    WHEN ((new.erased_at IS NOT NULL))
    EXECUTE FUNCTION erase_destinations();
CREATE TRIGGER erase_left_addresses AFTER UPDATE OF erased_at ON users
    FOR EACH ROW
    WHEN ((new.erased_at IS NOT NULL))
    EXECUTE FUNCTION erase_left_addresses();
CREATE TRIGGER erase_phone BEFORE UPDATE OF erased_at ON users
    FOR EACH ROW
    WHEN (((new.erased_at IS NOT NULL) AND (new.phone IS NOT NULL)))
    EXECUTE FUNCTION erase_phone();
CREATE TRIGGER erase_replies AFTER UPDATE OF erased_at ON users
    FOR EACH ROW
    WHEN ((new.erased_at IS NOT NULL))
    EXECUTE FUNCTION erase_replies();
CREATE TRIGGER erase_said_by AFTER UPDATE OF erased_at ON users
    FOR EACH ROW
    WHEN ((new.erased_at IS NOT NULL))
    EXECUTE FUNCTION erase_said_by();
CREATE CONSTRAINT TRIGGER note_frequency AFTER UPDATE OF preferences ON users DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW
    WHEN ((frequencies_in(old.preferences) IS DISTINCT FROM frequencies_in(new.preferences)))
    EXECUTE FUNCTION note_move();
CREATE CONSTRAINT TRIGGER note_merge AFTER UPDATE OF merged_into ON users DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW
    WHEN ((old.merged_into IS DISTINCT FROM new.merged_into))
    EXECUTE FUNCTION note_move();
CREATE CONSTRAINT TRIGGER note_move AFTER UPDATE OF time_zone ON users DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW
    WHEN ((old.time_zone IS DISTINCT FROM new.time_zone))
    EXECUTE FUNCTION note_move();
CREATE TRIGGER note_set_at BEFORE UPDATE ON users FOR EACH ROW EXECUTE FUNCTION note_set_at();


CREATE FUNCTION address_digest(address text, pads bytea) RETURNS bytea
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    select sha256(substr(pads, 65) || sha256(substr(pads, 1, 64) || convert_to(lower(address collate "C"), 'UTF8')))
$$;


CREATE FUNCTION address_kind_of(channel text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    select case channel when 'email' then 'email' when 'sms' then 'phone' end
$$;


CREATE FUNCTION addresses_of(email text, phone text, confirmations jsonb) RETURNS TABLE(kind text, address
        text, key text, is_unconfirmed boolean)
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    select 'email', email, lower(email), is_unconfirmed(confirmations, lower(email))
    union all
    select 'phone', phone, phone, is_unconfirmed(confirmations, phone)
$$;


CREATE FUNCTION allow_required_after_report() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    update suppressions set allows = 'required' where id = new.subject::uuid and allows is distinct from 'required';
    return null;
end
$$;


CREATE FUNCTION allow_required_again() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    new.allows := 'required';
    return new;
end
$$;


CREATE FUNCTION begin_confirmations() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    new.confirmations := '{}';
    return new;
end
$$;


CREATE FUNCTION boolean_in(value jsonb, reading jsonb) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$
    select case
        when reading ? 'cell' then (reading -> 'boolean')::boolean
        when lower(value #>> '{}') in ('true', 'false') then lower(value #>> '{}') = 'true'
    end
$$;


CREATE FUNCTION clear_suppression_cause() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    new.allows := null;
    new.category := null;
    new.tried_by := null;
    new.next_try_at := null;
    return new;
end
$$;


CREATE FUNCTION convert_marketing_click() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    -- The rows of one click have one time. Besides `marketing`, they name the categories that replaced it in lists.
    with clicked as (
        delete from mutes
        where (user_id, topic, channel, unsubscribed_address) = (new.user_id, new.topic, new.channel, new.unsubscribed_address)
            and (category = new.category or muted_at = new.muted_at)
        returning category
    )
    insert into opt_outs (subject, channel, category, said_at, said_by)
    select subject, new.channel, category, coalesce(new.muted_at, now()), said_by
    from clicked, (values (uuid_send(new.user_id), null), (new.unsubscribed_address, new.user_id)) as reached (subject, said_by)
    order by 1, 3
    on conflict do nothing;
    return null;
end
$$;


CREATE FUNCTION drop_outdated_readings() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    if new.name is distinct from old.name then
        new.attributes := new.attributes - array(
            select key from jsonb_each(old.readings)
            where value ? 'name' and new.attributes -> key = value -> 'cell'
                and strpos(lower(old.name), lower(value ->> 'cell')) > 0
                and not coalesce(
                    regexp_split_to_array(lower(new.name), '[\s,]+')
                        @> regexp_split_to_array(lower(value ->> 'cell'), '[\s,]+'),
                    false
                )
        );
    end if;
    new.readings := (
        select coalesce(jsonb_object_agg(key, value), '{}') from jsonb_each(new.readings)
        where new.attributes -> key = value -> 'cell'
    );
    return new;
end
$$;


CREATE FUNCTION empty_reply() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    new.digest := null;
    new.phone := null;
    new."to" := null;
    new.advertising_sender := null;
    new.text := null;
    new.media := null;
    new.treated_as := null;
    new.user_id := null;
    new.sharer_ids := null;
    new.unconfirmed_ids := null;
    new.pending := true;
    return new;
end
$$;


CREATE FUNCTION end_confirmations() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
declare
    present text[] := array_remove(array[lower(new.email), new.phone], null);
    former text;
begin
    foreach former in array array_remove(array[lower(old.email), old.phone], null) loop
        continue when former = any(present) and new.erased_at is null;
        new.confirmations := new.confirmations - former;
        if old.confirmations ->> former is not null then
            insert into left_addresses (address, user_id) values (former, new.id)
            on conflict (address) do update set user_id = excluded.user_id, left_at = excluded.left_at;
        end if;
    end loop;
    delete from left_addresses where user_id = new.id and address = any(present) and new.erased_at is null;
    if new.erased_at is not null or new.external_id is null then
        new.confirmations := null;
    end if;
    return new;
end
$$;


CREATE FUNCTION erase_destination_news() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    delete from destination_news where user_id = old.id;
    return null;
end
$$;


CREATE FUNCTION erase_destinations() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    delete from destinations where user_id = old.id;
    delete from removed_destinations where user_id = old.id;
    return null;
end
$$;


CREATE FUNCTION erase_left_addresses() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    if new.merged_into is null then
        delete from left_addresses where user_id = new.id;
    else
        update left_addresses set user_id = new.merged_into where user_id = new.id;
    end if;
    return null;
end
$$;


CREATE FUNCTION erase_phone() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
begin
    new.phone := null;
    return new;
end
$$;


CREATE FUNCTION erase_replies() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    if new.merged_into is null then
        update replies set deleted_at = now()
        where user_id = old.id
            or sharer_ids && (old.id || array(select id from users where merged_into = old.id))
            or phone = old.phone and coalesce(old.confirmations ? old.phone, true)
                and (user_id is null and sharer_ids is null
                    or unconfirmed_ids && (old.id || array(select id from users where merged_into = old.id)));
    end if;
    return null;
end
$$;


CREATE FUNCTION erase_said_by() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    update opt_outs set said_by = null where said_by = old.id;
    return null;
end
$$;


CREATE FUNCTION forget_left_lists() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    delete from left_lists where user_id = new.user_id;
    return null;
end
$$;


CREATE FUNCTION forget_member() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    delete from audience_members where user_id = new.user_id;
    return null;
end
$$;


CREATE FUNCTION forget_topics() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    delete from followers where user_id = new.user_id;
    delete from mutes where user_id = new.user_id;
    return null;
end
$$;


CREATE FUNCTION frequencies_in(preferences jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$
    select jsonb_object_agg(key, value -> 'every') from jsonb_each(preferences -> 'categories')
    where value ->> 'every' is not null
$$;


CREATE FUNCTION has_item(items jsonb, texts jsonb, numbers jsonb) RETURNS boolean
    LANGUAGE plpgsql IMMUTABLE
    AS $$
declare
    item jsonb;
begin
    for place in 0 .. jsonb_array_length(items) - 1 loop
        item := items -> place;
        if texts ? (item #>> '{}') then
            return true;
        elsif jsonb_typeof(item) = 'number' then
            if numbers ? trim_scale(item::numeric)::text then
                return true;
            end if;
        end if;
    end loop;
    return false;
end
$$;


CREATE FUNCTION has_value(value jsonb, reading jsonb) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$
    select coalesce(value not in ('null', '""', '[]', '{}'), false)
        and reading -> 'nothing' is null and reading -> 'tags' is distinct from '[]'
$$;


CREATE FUNCTION is_unconfirmed(confirmations jsonb, key text) RETURNS boolean
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    select coalesce(not confirmations ? key, false)
$$;


CREATE FUNCTION merged_name(said text, said_attributes jsonb, kept text, kept_attributes jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$
    select case
        when said is null then kept
        when kept is null or said_attributes ?& array['first_name', 'last_name'] then said
        when said = said_attributes ->> 'first_name' then case
            when kept_attributes ->> 'last_name' <> '' then said || ' ' || (kept_attributes ->> 'last_name')
            when kept = kept_attributes ->> 'first_name' then said
            else kept
        end
        when said = said_attributes ->> 'last_name' then case
            when kept_attributes ->> 'first_name' <> '' then (kept_attributes ->> 'first_name') || ' ' || said
            when kept = kept_attributes ->> 'last_name' then said
            else kept
        end
        else said
    end
$$;


CREATE FUNCTION normal_token(written text) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$
    select case
        when length(written) >= 32 and written !~ '[^0-9A-Fa-f\s-]'
        then lower(regexp_replace(written, '\s+', '', 'g'))
        else regexp_replace(written, '\s+', '', 'g')
    end
$$;


CREATE FUNCTION normalise_token() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    AS $$
begin
    new.token := normal_token(new.token);
    new.token_sha256 := token_digest(new.token);
    return new;
end
$$;


CREATE FUNCTION note_move() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    SET enable_seqscan TO 'off'
    AS $$
declare
    ids uuid[] := new.id || array(select id from users where merged_into = new.id);
begin
    -- Held until the commit, which comes next, so that no number appears below one that is there.
    perform pg_advisory_xact_lock(hashtext(current_schema || '.moves'));
    delete from moves where user_id = any(ids);
    insert into moves (user_id) select unnest(ids);
    return null;
end
$$;


CREATE FUNCTION note_set_at() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
declare
    times jsonb := coalesce(old.set_at, jsonb_build_object('', old.updated_at));
    was jsonb := to_jsonb(old) - '{attributes,preferences,readings,set_at,updated_at}'::text[];
    has jsonb := to_jsonb(new) - '{attributes,preferences,readings,set_at,updated_at}'::text[];
    key text;
begin
    if was <> has then
        for key in select jsonb_object_keys(has) loop
            if was -> key <> has -> key then
                times := times || jsonb_build_object(key, clock_timestamp());
            end if;
        end loop;
        foreach key in array array[nullif(lower(old.email), lower(new.email)), nullif(old.phone, new.phone)] loop
            if key is not null then
                new.former_addresses := (key || array_remove(new.former_addresses, key))[:10];
            end if;
        end loop;
    end if;
    if new.erased_at is not null then
        new.former_addresses := null;
    end if;
    if old.attributes <> new.attributes then
        times := times || (
            select jsonb_object_agg('attributes.' || name, clock_timestamp())
            from jsonb_each(old.attributes) as earlier (name, value)
            full join jsonb_each(new.attributes) as later (name, value) using (name)
            where earlier.value is distinct from later.value
        );
    end if;
    new.set_at := case when new.erased_at is null then times || coalesce(nullif(new.set_at, old.set_at), '{}') end;
    return new;
end
$$;


CREATE FUNCTION number_in(value jsonb, reading jsonb) RETURNS numeric
    LANGUAGE sql IMMUTABLE
    AS $_$
    select case
        when reading ? 'number' then (reading -> 'number')::numeric
        when value #>> '{}' ~ '^-?[0-9]{1,100}(\.[0-9]{1,100})?$' then (value #>> '{}')::numeric
    end
$_$;


CREATE FUNCTION refusals_in(preferences jsonb) RETURNS TABLE(channel text, category text)
    LANGUAGE sql IMMUTABLE
    AS $$
    select key, '' from jsonb_each(preferences) where value = 'false'
    union all
    select choice.key, kind.key
    from jsonb_each(preferences -> 'categories') as kind, jsonb_each(kind.value) as choice
    where choice.value = 'false'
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


CREATE FUNCTION search_form(written text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    select left(lower(regexp_replace(normalize(written, NFD), '[\u0300-\u036f]', '', 'g')), 100)
$$;


CREATE FUNCTION share_opt_out() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'users'
    SET enable_seqscan TO 'off'
    AS $$
begin
    if (select said_by is not null and said_by is distinct from new.said_by from opt_outs
        where (subject, channel, category) = (new.subject, new.channel, new.category)) then
        update opt_outs set said_by = null where (subject, channel, category) = (new.subject, new.channel, new.category);
    end if;
    return new;
end
$$;


CREATE FUNCTION subjects_of(id uuid, email text, phone text, confirmations jsonb, padded_keys bytea[]) RETURNS
        TABLE(subject bytea, is_unconfirmed boolean)
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    select uuid_send(id), false
    union all
    select address_digest(address, pads), is_unconfirmed
    from addresses_of(email, phone, confirmations), unnest(padded_keys) as pads where address is not null
    union all
    select address_digest('guest ' || address, pads), false
    from addresses_of(email, phone, null), unnest(padded_keys) as pads where address is not null and confirmations is null
    union all
    select token_sha256, false from push_tokens where user_id = subjects_of.id
$$;


CREATE FUNCTION time_in(value jsonb, reading jsonb) RETURNS timestamp without time zone
    LANGUAGE plpgsql IMMUTABLE
    AS $_$
declare
    said text := coalesce(reading ->> 'date', value #>> '{}');
    day date;
begin
    if said ~ '^(?!0000)[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])([^0-9]|$)' then
        day := make_date(left(said, 4)::int, substr(said, 6, 2)::int, 1) + (substr(said, 9, 2)::int - 1);
        if extract(day from day) <> substr(said, 9, 2)::int then
            return null;
        end if;
        said := upper(substr(said, 11));
        if said !~ '^[T ]([01][0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9](\.[0-9]{1,9})?)? ?(Z|UTC|[-+](0[0-9]|1[0-5])(:?[0-5][0-9])?)?$' then
            return day;
        elsif said ~ '[-+]' then
            return (day + substr(said, 2)::timetz) at time zone 'UTC';
        end if;
        return day + substr(said, 2)::time;
    elsif said ~ '^([1-9][0-9]{8,9}(\.[0-9]{1,9})?|1[0-9]{12})$' and (reading -> 'cell' is null or reading ? 'number') then
        return to_timestamp(left(said, 10)::float8) at time zone 'UTC';
    end if;
    return null;
end
$_$;


CREATE FUNCTION token_digest(token text) RETURNS bytea
    LANGUAGE sql IMMUTABLE
    AS $$
    select sha256(convert_to(token, 'UTF8'))
$$;


CREATE FUNCTION users_at(kind text, address text) RETURNS TABLE(id uuid, external_id text, preferences jsonb,
        is_unconfirmed boolean)
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    (
        select id, external_id, preferences, is_unconfirmed(confirmations, lower(email)) from users
        where users_at.kind = 'email' and lower(email) = lower(users_at.address) and erased_at is null
        order by created_at desc, id desc
    ) union all (
        select id, external_id, preferences, is_unconfirmed(confirmations, phone) from users
        where users_at.kind = 'phone' and phone = users_at.address and erased_at is null
        order by created_at desc, id desc
    )
$$;


CREATE FUNCTION words_of(written text) RETURNS tsvector
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    select array_to_tsvector(array_remove(regexp_split_to_array(
        written, '[\u0001-/:-@[-`{-\u00bf\u02bc\u2000-\u206f\u3000-\u3002\u30fb]+'
    ), ''))
$$;
