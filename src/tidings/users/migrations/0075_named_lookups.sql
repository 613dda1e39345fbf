-- Names for the ideas that the statements about opt-outs and identities share.
-- PostgreSQL copies these bodies into a statement when it plans it, so the plan can use indexes. That only works
-- without `strict` and `set`, and with arguments that contain no subquery.

-- The kind of address to which a channel sends. It is null for channels without a single address, such as push.
create function address_kind_of(channel text) returns text language sql immutable parallel safe as $$
    select case channel when 'email' then 'email' when 'sms' then 'phone' end
$$;

-- Whether an account's address may be a stranger's. `key` is the address in lower case. The result is never null.
-- A guest has no `confirmations`, so its address is never unconfirmed.
create function is_unconfirmed(confirmations jsonb, key text) returns boolean language sql immutable parallel safe as $$
    select coalesce(not confirmations ? key, false)
$$;

-- Whether no caller has said if the address is confirmed, as for every guest.
create function is_unstated(confirmations jsonb, key text) returns boolean language sql immutable parallel safe as $$
    select confirmations is null or confirmations -> key is not distinct from 'null'
$$;

-- The HMAC-SHA256 of an address. `pads` is the inner and the outer padded key, one after the other.
-- Only ASCII letters are converted to lower case, because `lower` treats others according to the database's locale.
create function address_digest(address text, pads bytea) returns bytea language sql stable parallel safe as $$
    select sha256(substr(pads, 65) || sha256(substr(pads, 1, 64) || convert_to(lower(address collate "C"), 'UTF8')))
$$;

-- A user's addresses, as one row for each kind. `address` is null if the user has none. `key` is its compared form.
create function addresses_of(email text, phone text, confirmations jsonb)
returns table (kind text, address text, key text, is_unconfirmed boolean) language sql immutable parallel safe as $$
    select 'email', email, lower(email), is_unconfirmed(confirmations, lower(email))
    union all
    select 'phone', phone, phone, is_unconfirmed(confirmations, phone)
$$;

-- The subjects under which `opt_outs` can have rows for a user: the id, each digest of each address, and each device.
create function subjects_of(id uuid, email text, phone text, confirmations jsonb, padded_keys bytea[])
returns table (subject bytea, is_unconfirmed boolean) language sql stable parallel safe as $$
    select uuid_send(id), false
    union all
    select address_digest(address, pads), is_unconfirmed
    from addresses_of(email, phone, confirmations), unnest(padded_keys) as pads where address is not null
    union all
    select token_sha256, false from push_tokens where user_id = subjects_of.id
$$;

-- The users who have an address now.
-- The order of the indexes makes PostgreSQL use them, even while its statistics say that the table is empty.
create function users_at(kind text, address text)
returns table (id uuid, external_id text, preferences jsonb, is_unconfirmed boolean)
language sql stable parallel safe as $$
    (
        select id, external_id, preferences, is_unconfirmed(confirmations, lower(email)) from users
        where users_at.kind = 'email' and lower(email) = lower(users_at.address) and erased_at is null
        order by created_at desc, id desc
    ) union all (
        select id, external_id, preferences, is_unconfirmed(confirmations, phone) from users
        where users_at.kind = 'phone' and phone = users_at.address and erased_at is null
        order by created_at desc, id desc
    )
$$;

-- The users whom a request can mean by its address. An unconfirmed address means no one.
-- If the request has an external id, or an address of an earlier kind, only users who lack that field count.
create function users_meant_by_email(given_external_id text, given_email text)
returns setof users language sql stable parallel safe as $$
    select * from users
    where lower(email) = lower(given_email) and erased_at is null and not is_unconfirmed(confirmations, lower(email))
        and (given_external_id is null or external_id is null)
$$;

create function users_meant_by_phone(given_external_id text, given_email text, given_phone text)
returns setof users language sql stable parallel safe as $$
    select * from users
    where phone = given_phone and erased_at is null and not is_unconfirmed(confirmations, phone)
        and (given_external_id is null or external_id is null) and (given_email is null or email is null)
$$;
