-- Each user holds a `dedupe_key` in a row of their own, with its own expiry.
alter table dedupe_keys
    drop constraint dedupe_keys_pkey,
    drop column request_key,
    add column user_id text;
update dedupe_keys k set user_id = (select n.user_id from notifications n where n.id = k.notification_id limit 1)
where k.expires_at > now();
insert into dedupe_keys (owner, key, user_id, notification_id, expires_at)
select k.owner, k.key, r.user_id, r.notification_id, r.expires_at
from dedupe_keys k join dedupe_recipients r on r.first_id = k.notification_id
where r.expires_at > now() and r.user_id is distinct from k.user_id;
-- These keys have expired, or their notification was deleted with the name of its user.
delete from dedupe_keys where user_id is null;
alter table dedupe_keys add primary key (owner, key, user_id);

drop function receipts_of;
drop table dedupe_recipients, dedupe_warnings;

-- The receipts of earlier requests. Each request with an own id asks for its key. The settings and the `limit`
-- keep the plan on the indexes, even if it was made for an empty table, and they cost no round trip.
create function receipts_of(owners text[], keys text[]) returns table (
    owner text, key text, fingerprint bytea, notification_id uuid, accepted_at timestamptz, request_id text,
    expires_at timestamptz, deduplicated boolean, scheduled boolean, response bytea
) language plpgsql stable
set enable_seqscan = off set enable_bitmapscan = off set plan_cache_mode = force_generic_plan
as $$
begin
    return query
    select k.owner, k.key, k.fingerprint, k.notification_id, k.accepted_at, k.request_id, k.expires_at,
        k.deduplicated,
        (select n.send_at from notifications n where n.id = k.notification_id limit 1) is not null,
        (select r.response from stored_responses r where (r.owner, r.key, r.expires_at) = (k.owner, k.key, k.expires_at))
    from unnest(owners, keys) as wanted (owner, key), lateral (
        select * from idempotency_keys i where (i.owner, i.key) = (wanted.owner, wanted.key) limit 1
    ) as k;
end
$$;
