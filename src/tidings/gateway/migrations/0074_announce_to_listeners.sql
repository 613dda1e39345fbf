-- Commits that notify take turns on the whole server, so only notify while a gateway listens.
-- The condition is that of `is_heard` in kit/listener.py, which explains it.
create or replace function announce_events() returns trigger language plpgsql as $$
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
