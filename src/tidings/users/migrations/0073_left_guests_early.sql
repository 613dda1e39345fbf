-- An import has created this row, so `created_at` is not the time of a sign-up.
alter table users add created_by_import boolean not null default false;

-- `was_early`: the account left the address within 30 days after its sign-up, as when a typo is corrected.
alter table left_guests add was_early boolean not null default true;

create or replace function note_left_guests() returns trigger language plpgsql
set search_path from current set enable_seqscan = off as $$
begin
    insert into left_guests (account_id, guest_id, was_member, was_early)
    select new.id, id, exists (select from audience_members where user_id = guests.id),
        old.created_at > now() - interval '30 days' and not old.created_by_import
    from (
        select id from users
        where lower(email) = nullif(lower(old.email), lower(new.email)) and not old.confirmations ? lower(old.email)
            and erased_at is null and external_id is null
        union
        select id from users
        where phone = nullif(old.phone, new.phone) and not old.confirmations ? old.phone
            and erased_at is null and external_id is null
    ) as guests
    order by guests.id
    on conflict (account_id, guest_id) do update set was_member = excluded.was_member, was_early = excluded.was_early;
    return null;
end
$$;
