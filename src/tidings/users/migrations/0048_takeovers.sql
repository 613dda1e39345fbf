-- `taken_over_at`: when an external id took over the user through an address that may be unconfirmed.
-- `set_at`: when each detail was last set, by its column or by `attributes.` and its name. The key '' has the time for
-- all other details. Until the first update, that is `updated_at`.
alter table users add taken_over_at timestamptz, add set_at jsonb;

create function details_in(stored users) returns setof record language sql stable as $$
    select key, value from jsonb_each(to_jsonb(stored) - '{attributes,preferences,readings,set_at,updated_at}'::text[])
    union all
    select 'attributes.' || key, value from jsonb_each(stored.attributes)
$$;

-- Processes of earlier releases also change users, and do not know the column. Times that a statement writes to
-- `set_at` are added to the others.
create function note_set_at() returns trigger language plpgsql set search_path from current as $$
begin
    new.set_at := case when new.erased_at is null then
        coalesce(old.set_at, jsonb_build_object('', old.updated_at)) || (
            select coalesce(jsonb_object_agg(key, clock_timestamp()), '{}')
            from details_in(old) as was (key text, value jsonb)
                full join details_in(new) as has (key text, value jsonb) using (key)
            where was.value is distinct from has.value
        ) || coalesce(nullif(new.set_at, old.set_at), '{}')
    end;
    return new;
end
$$;
create trigger note_set_at before update on users for each row execute function note_set_at();
