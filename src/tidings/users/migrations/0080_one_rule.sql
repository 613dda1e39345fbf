-- An address belongs to an account once a caller confirms it. This migration merges no one, confirms nothing, and
-- changes for no stored user what they get.

-- All locks come first. A wait for a later one could time out, and the work would begin again.
lock table users, opt_outs, opt_outs_to_spread, mutes, placeholders, guest_takeovers, left_guests;
-- The joins read whole tables, which may have no statistics after a restore.
set local enable_nestloop = off;
set local jit = off;
set local work_mem = '32MB';

-- The users at each address that both a guest and an account have. `place` counts from the one who was stored first.
create unlogged table sharers as
select * from (
    select id, external_id is null as is_guest, email, phone, kind, key, is_unstated(confirmations, key),
        row_number() over (at_address order by created_at, id) as place,
        bool_or(external_id is null) over at_address and bool_or(external_id is not null) over at_address as is_shared
    from users, addresses_of(email, phone, confirmations)
    where key is not null and erased_at is null
    window at_address as (partition by key collate "C", kind)
) as holders
where is_shared;

-- Release 1 paired a guest and an account whenever it read one of them, if no caller had stated `confirmed`. It looked
-- at the first 100 users of an address, and two email addresses at one phone number were two people.
-- Data from before 1.0 had no pairs. This transaction has then created the trigger of migration 0048.
create unlogged table pairs as
select distinct own.id, own.is_guest, other.id as other_id, array[
    case when lower(own.email) = lower(other.email) then 'email' end, case when own.phone = other.phone then 'phone' end
] as shared_kinds
from sharers as own join sharers as other using (kind, key)
where own.is_guest = (not other.is_guest) and own.is_unstated and other.is_unstated and other.place <= 100
    and (kind = 'email' or own.email is null or other.email is null)
    and (select xmin <> pg_current_xact_id()::xid from pg_trigger where tgrelid = 'users'::regclass and tgname = 'note_set_at');

-- Each had the other's mutes.
insert into mutes (user_id, topic, category, channel)
select id, topic, category, channel from pairs join mutes on user_id = other_id
on conflict do nothing;

-- The guest had the account's switches that were off, on the channels of the addresses that both have. As the author,
-- the account can turn them on again, unless another account has said the same.
insert into opt_outs (subject, channel, category, said_by)
select uuid_send(pairs.id), channel, category, case when count(*) = 1 then (array_agg(account.id))[1] end
from pairs join users as account on account.id = other_id, refusals_in(account.preferences)
where is_guest and address_kind_of(channel) = any(shared_kinds)
group by pairs.id, channel, category
on conflict do nothing;

-- What an account has turned off also stops the guests who come to its address later. That needs digests, whose key
-- only the service has. An account is left out if this would stop a present guest, who may have subscribed since.
with refusals as materialized (
    select id, kind, key, channel, category
    from (
        select id, channel, category from users, refusals_in(preferences) where preferences <> '{}'
        union
        select id, channel, category from users join opt_outs on subject = uuid_send(id)
    ) as refused join users using (id), addresses_of(email, phone, confirmations)
    where external_id is not null and erased_at is null
        and kind = address_kind_of(channel) and key is not null and confirmations ->> key is null
), stopping_a_guest as (
    select distinct kind, key, channel, category
    from (select distinct kind, key, channel, category from refusals) as refused join sharers using (kind, key)
    where is_guest and not exists (
        select from opt_outs
        where subject = uuid_send(id) and opt_outs.channel = refused.channel and opt_outs.category = refused.category
    )
)
insert into opt_outs_to_spread
select id from refusals
except
select id from refusals join stopping_a_guest using (kind, key, channel, category)
on conflict do nothing;

drop table sharers, pairs;
set local enable_nestloop to default;
do $$ begin raise info 'the choices of guests and accounts'; end $$;

-- `left_guests` only chose whom an account's future opt-outs would stop. Its earlier ones are rows of those guests.
drop trigger note_left_guests on users;
drop trigger erase_left_guests on users;
drop function note_left_guests, erase_left_guests, is_unstated, phone_partner, users_meant_by_email, users_meant_by_phone;
drop table placeholders, guest_takeovers, left_guests;
alter table users drop inherited_details, drop matched_address_sha256, drop kept_by_put, drop created_by_import;

-- An account keeps the addresses about which no caller has said anything, so that they still lead to it. Such a key has
-- the value null. It ends when the address changes, or a caller states `confirmed`.
-- Rewriting the table is twice as fast as an update, and leaves no dead rows. It needs a column without a trigger. The
-- indexes take most of the time, so they are built one by one, with a report for each.
drop trigger end_confirmations on users;
do $$
declare
    one record;
    definitions text[] := '{}';
begin
    for one in
        select indexname, indexdef from pg_indexes
        where schemaname = current_schema and tablename = 'users' and starts_with(indexname, 'users_by_')
    loop
        definitions := definitions || one.indexdef;
        execute format('drop index %I', one.indexname);
    end loop;
    alter table users alter confirmations type jsonb using case
        when confirmations is not null or external_id is null or erased_at is not null then confirmations
        else jsonb_build_object(coalesce(lower(email), ''), null, coalesce(phone, ''), null) - ''
    end;
    for place in 1 .. cardinality(definitions) loop
        raise info 'all users, and % of % indexes', place - 1, cardinality(definitions);
        execute definitions[place];
    end loop;
    raise info 'all users and indexes';
    -- Statistics of an empty table would mislead the planner while it fills.
    if exists (select from users) then
        analyze users;
    end if;
end
$$;
create trigger end_confirmations before update of email, phone, external_id, erased_at on users for each row
    when (old.confirmations is not null and (old.email, old.phone, old.external_id, old.erased_at)
        is distinct from (new.email, new.phone, new.external_id, new.erased_at))
    execute function end_confirmations();

-- Every new account begins with unconfirmed addresses, whichever statement stores it.
create function begin_confirmations() returns trigger language plpgsql as $$
begin
    new.confirmations := '{}';
    return new;
end
$$;
create trigger begin_confirmations before insert or update of external_id on users for each row
    when (new.external_id is not null and new.confirmations is null and new.erased_at is null)
    execute function begin_confirmations();

-- A guest also obeys the accounts that have its address without a confirmation.
create or replace function subjects_of(id uuid, email text, phone text, confirmations jsonb, padded_keys bytea[])
returns table (subject bytea, is_unconfirmed boolean) language sql stable parallel safe as $$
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

-- An account's erasure leaves the replies of the guest at its number.
create or replace function erase_replies() returns trigger language plpgsql set search_path from current as $$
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
