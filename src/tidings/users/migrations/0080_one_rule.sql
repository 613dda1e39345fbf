-- An account keeps the addresses about which no caller has said anything, so that they still lead to it. Such a key has
-- the value null. It ends when the address changes, or a caller states `confirmed`.
alter table users disable trigger user;
update users set confirmations = (
    select coalesce(jsonb_object_agg(key, 'null'::jsonb), '{}') from addresses_of(email, phone, null) where key is not null
)
where external_id is not null and confirmations is null and erased_at is null;
alter table users enable trigger user;

-- What pairs shared whenever they were read is stored for both.
create temporary table pairs on commit drop as
select account.id as account_id, guest.id as guest_id, 'email' as kind, account.preferences
from users as account join users as guest on lower(guest.email) = lower(account.email)
where account.confirmations -> lower(account.email) = 'null' and guest.external_id is null
union all
select account.id, guest.id, 'phone', account.preferences
from users as account join users as guest on guest.phone = account.phone
where account.confirmations -> account.phone = 'null' and guest.external_id is null
    and (guest.email is null or account.email is null or lower(guest.email) = lower(account.email));
insert into mutes
select case user_id when account_id then guest_id else account_id end, topic, category, channel
from pairs, unnest(array[account_id, guest_id]) as own (id) join mutes on user_id = own.id
on conflict do nothing;
insert into opt_outs (subject, channel, category, said_by)
select distinct on (1, 2, 3) uuid_send(guest_id), channel, category, account_id
from pairs, refusals_in(preferences) where address_kind_of(channel) = kind
on conflict do nothing;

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

drop function note_left_guests, erase_left_guests, is_unstated cascade;
drop table placeholders, guest_takeovers, left_guests;
alter table users drop inherited_details, drop matched_address_sha256, drop kept_by_put, drop created_by_import;
