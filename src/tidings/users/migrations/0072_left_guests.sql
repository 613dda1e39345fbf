-- The guests who were at an unconfirmed address when an account left it. The account's opt-outs still stop them.
-- `was_member`: the guest was on a list at that time.
create table left_guests (
    account_id uuid not null,
    guest_id uuid not null,
    was_member boolean not null,
    primary key (account_id, guest_id)
);
create index left_guests_by_guest on left_guests (guest_id);

create function note_left_guests() returns trigger language plpgsql
set search_path from current set enable_seqscan = off as $$
begin
    insert into left_guests (account_id, guest_id, was_member)
    select new.id, id, exists (select from audience_members where user_id = guests.id)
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
    on conflict (account_id, guest_id) do update set was_member = excluded.was_member;
    return null;
end
$$;
create trigger note_left_guests after update of email, phone on users for each row
when (
    old.confirmations is not null and (new.erased_at is null or new.merged_into is not null)
    and (old.email is distinct from new.email or old.phone is distinct from new.phone)
)
execute function note_left_guests();

-- A merged account counts as erased too, but the merge moves its rows.
create function erase_left_guests() returns trigger language plpgsql
set search_path from current set enable_seqscan = off as $$
begin
    delete from left_guests where guest_id = old.id or (account_id = old.id and new.merged_into is null);
    return null;
end
$$;
create trigger erase_left_guests after update of erased_at on users for each row
when (new.erased_at is not null) execute function erase_left_guests();
