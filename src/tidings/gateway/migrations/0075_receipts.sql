-- The receipts of earlier requests. Each request with an own id asks for its key. The settings and the `limit`
-- keep the plan on the indexes, even if it was made for an empty table, and they cost no round trip.
-- With `exists`, such a plan would read a whole index into a hash table.
create function receipts_of(owners text[], keys text[]) returns table (
    owner text, key text, fingerprint bytea, notification_id uuid, accepted_at timestamptz, request_id text,
    expires_at timestamptz, deduplicated boolean, scheduled boolean, other_recipient boolean, response bytea
) language plpgsql stable
set enable_seqscan = off set enable_bitmapscan = off set plan_cache_mode = force_generic_plan
as $$
begin
    return query
    select k.owner, k.key, k.fingerprint, k.notification_id, k.accepted_at, k.request_id, k.expires_at,
        k.deduplicated,
        (select n.send_at from notifications n where n.id = k.notification_id limit 1) is not null,
        k.deduplicated and (
            select true from dedupe_warnings w where (w.owner, w.key, w.expires_at) = (k.owner, k.key, k.expires_at)
        ) is not null,
        (select r.response from stored_responses r where (r.owner, r.key, r.expires_at) = (k.owner, k.key, k.expires_at))
    from unnest(owners, keys) as wanted (owner, key), lateral (
        select * from idempotency_keys i where (i.owner, i.key) = (wanted.owner, wanted.key) limit 1
    ) as k;
end
$$;
