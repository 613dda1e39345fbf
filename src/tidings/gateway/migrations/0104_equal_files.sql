-- The requests of one caller share equal files. So a file may gain a use while another transaction removes what it takes
-- for the last one, and two transactions may each remove one of the last two. The triggers decide both cases with a new
-- snapshot, after the file is locked. They also apply to the statements of release 2.0.
alter table attachments add column stored_at timestamptz not null default now();

-- A file stays while a notification, a dead letter or a broadcast uses it. A downloaded file waits for its request:
-- see `UNUSED` and `UNUSED_LIFETIME` in notifications/storage/attachments.py.
create function keep_needed_attachment() returns trigger language plpgsql set enable_seqscan = off as $$
begin
    if old.notification_id = 'ffffffff-ffff-ffff-ffff-ffffffffffff' and old.stored_at >= now() - interval '10 minutes' then
        return null;
    end if;
    perform from attachment_uses u
    where u.attachment_id = old.id and coalesce(
        (select true from notifications n where n.id = u.notification_id limit 1),
        (select true from dead_letters d where d.notification_id = u.notification_id limit 1),
        (select true from broadcasts b where b.id = u.notification_id)
    )
    limit 1;
    return case when not found then old end;
end
$$;
create trigger keep_needed_attachment before delete on attachments
    for each row execute function keep_needed_attachment();

-- The first lock makes removals take turns, and delays no request. Only a file without uses gets the second one.
create function delete_attachments_without_uses() returns trigger language plpgsql set enable_seqscan = off as $$
declare
    files uuid[] := array(select distinct attachment_id from ended);
begin
    if files <> '{}' then
        perform from attachments where id = any(files) order by id for no key update;
        delete from attachments where id = any(array(
            select id from attachments a
            where id = any(files) and (select true from attachment_uses u where u.attachment_id = a.id limit 1) is null
            order by id for update
        ));
    end if;
    return null;
end
$$;
create trigger delete_attachments_without_uses after delete on attachment_uses
    referencing old table as ended for each statement execute function delete_attachments_without_uses();
