-- For the responses to repeated requests. As in `receipts_of`, the plan is kept, and must not depend on statistics.
create function is_cancelled(asked uuid) returns boolean
language plpgsql stable set search_path from current
set enable_seqscan = off set enable_bitmapscan = off set plan_cache_mode = force_generic_plan as $$
begin
    return (
        select status = 'cancelled' and reason is distinct from 'not_needed' from notifications
        where id = asked limit 1
    ) is true;
end
$$;
