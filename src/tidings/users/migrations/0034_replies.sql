-- Replies to text messages. A deleted reply loses its content at once, and its row when callbacks have forgotten it.
create table replies (
    id uuid primary key,
    digest bytea unique,
    phone text,
    "to" text,
    text text,
    provider text not null,
    user_id uuid,
    received_at timestamptz not null,
    deleted_at timestamptz,
    -- Callbacks have not been told yet that it was received, or deleted.
    pending boolean not null default true
);
create index replies_by_phone on replies (phone, id);
create index replies_by_user on replies (user_id);
create index replies_by_time on replies (received_at) where deleted_at is null;
create index replies_pending on replies (id) where pending;
create index replies_deleted on replies (deleted_at) where deleted_at is not null;

create function empty_reply() returns trigger language plpgsql as $$
begin
    new.digest := null;
    new.phone := null;
    new."to" := null;
    new.text := null;
    new.user_id := null;
    new.pending := true;
    return new;
end
$$;
create trigger empty_reply before update of deleted_at on replies for each row execute function empty_reply();

-- Processes of earlier releases also erase users, and do not know the table.
create function erase_replies() returns trigger language plpgsql set search_path from current as $$
begin
    update replies set deleted_at = now() where user_id = old.id or phone = old.phone;
    return null;
end
$$;
create trigger erase_replies after update of erased_at on users
    for each row when (new.erased_at is not null) execute function erase_replies();
