-- The upgrade from 1.x is a stop and a start, so rows get today's form once, and what served its processes is dropped.

-- Builds before 1.0 leased a callback, and published its id to `callbacks.queue`, which has no consumer.
update callback_deliveries set due_at = now() where queued_at is not null and status = 'pending';
alter table callback_deliveries drop column queued_at;

-- They also read an audience a second time. Its newest users may have joined after the broadcast's start.
update broadcasts set listing_at = null where looked_again and listed_up_to is not null and listing_at is not null;
alter table broadcasts drop column looked_again;

-- And they stored people's data under their names.
update sessions set owner = coalesce(api_key_id::text, person) where owner is null;
alter table sessions alter column owner set not null;

-- This option was kept out of the request for the sake of release 1.0.
update broadcasts set request = request || jsonb_build_object('skip_one_off', skip_one_off);
alter table broadcasts drop column skip_one_off;

drop trigger sessions_name_their_secret on sessions;
drop function name_secret_of_session();
drop table alembic_version, bundling, earlier_release;

-- Releases up to 1.3 created the partitions of `events` without a replica identity.
do $$ declare part regclass; begin
    for part in
        select inhrelid from pg_inherits join pg_class on pg_class.oid = inhrelid
        where inhparent = 'events'::regclass and relreplident = 'd'
    loop
        execute format('alter table %s replica identity full', part);
    end loop;
end $$;
