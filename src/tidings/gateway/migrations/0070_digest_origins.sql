-- Digests whose outcome concerns their events (sending/digests/following.py). A trigger also sees the reports that a
-- gateway of the previous release stores. No key is shared, so storing a report never waits for a row of this table.
create table digest_changes (
    number bigint generated always as identity primary key,
    digest_id uuid not null,
    user_id text not null,
    is_outdated boolean not null
);

create function note_digest_change() returns trigger language plpgsql set search_path from current as $$
begin
    if new.message @> '{"of_events": {"some_have_fallbacks": true}}'
        or new.reason = 'digested' and new.message ? 'of_events' then
        insert into digest_changes (digest_id, user_id, is_outdated)
        values (new.id, new.user_id, new.reason is not distinct from 'digested');
    end if;
    return null;
end
$$;
-- The condition does not read the message, which can be large.
create trigger digest_changes_are_noted after update of status, reactions on notifications
    for each row when (
        starts_with(new.request_id, 'digest-')
        and new.status not in ('accepted', 'scheduled', 'queued', 'retrying', 'parked')
    )
    execute function note_digest_change();

-- Removals from topics, for as long as a digest with earlier events can be sent again.
create table past_removals (
    user_id text not null,
    removal_id uuid not null,
    topic text collate "C" not null,
    removed_at timestamptz not null
);
create index past_removals_by_user on past_removals (user_id);
create index past_removals_by_age on past_removals (removal_id);

-- These are triggers, too, so that they work for gateways of the previous release.
create function remember_removal() returns trigger language plpgsql set search_path from current as $$
begin
    insert into past_removals select unnest(new.user_ids), new.id, new.topic, new.removed_at;
    return null;
end
$$;
create trigger removals_are_remembered after insert on removals for each row execute function remember_removal();
insert into past_removals select unnest(user_ids), id, topic, removed_at from removals;

create function forget_removals() returns trigger language plpgsql set search_path from current as $$
begin
    delete from past_removals where user_id = new.user_id::text;
    return null;
end
$$;
create trigger removals_are_forgotten after insert or update on erasures
    for each row execute function forget_removals();
