-- `confirmations` is null until a caller says whether an address of the account is confirmed. Its keys are addresses in
-- lower case. A value is the time of the confirmation, or null if no caller has said anything about that address.
-- An address without a key is unconfirmed, so every new address is, whichever statement stores it.
alter table users add confirmations jsonb;

-- When a guest last got a notification, to within a month. It stops after a gap of a year.
alter table users add used_at timestamptz not null default now();

-- Whether the user only has the inherited details because PUT has kept them.
alter table users add kept_by_put boolean not null default false;

-- Confirmed addresses that an account has left, and that no one else has confirmed or subscribed since.
create table left_addresses (
    address text primary key,
    user_id uuid not null,
    left_at timestamptz not null default now()
);
create index left_addresses_by_user on left_addresses (user_id);

create function end_confirmations() returns trigger language plpgsql as $$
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
create trigger end_confirmations before update of email, phone, external_id, erased_at on users for each row
    when (old.confirmations is not null and (old.email, old.phone, old.external_id, old.erased_at)
        is distinct from (new.email, new.phone, new.external_id, new.erased_at))
    execute function end_confirmations();

create function erase_left_addresses() returns trigger language plpgsql as $$
begin
    if new.merged_into is null then
        delete from left_addresses where user_id = new.id;
    else
        update left_addresses set user_id = new.merged_into where user_id = new.id;
    end if;
    return null;
end
$$;
create trigger erase_left_addresses after update of erased_at on users for each row
    when (new.erased_at is not null) execute function erase_left_addresses();
