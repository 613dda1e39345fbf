-- The cause of an entry that a worker has reported. Without `allows`, an entry stops every email. `category` is
-- that of a complaint. `tried_by` is the last security email after a bounce, which blocks others until `next_try_at`.
alter table suppressions add allows text, add category text, add tried_by uuid, add next_try_at timestamptz;

create function clear_suppression_cause() returns trigger language plpgsql as $$
begin
    new.allows := null;
    new.category := null;
    new.tried_by := null;
    new.next_try_at := null;
    return new;
end
$$;
-- An entry stops every email once it is added again without a cause: by a caller, an import or release 1.0.
-- Only their statements assign `source`.
create trigger clear_suppression_cause before update of source on suppressions
    for each row execute function clear_suppression_cause();
