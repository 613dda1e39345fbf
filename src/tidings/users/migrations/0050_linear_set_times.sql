-- The times of all changed attributes are added in one step. One step for each took time that grew with the square.
create or replace function note_set_at() returns trigger language plpgsql as $$
declare
    times jsonb := coalesce(old.set_at, jsonb_build_object('', old.updated_at));
    was jsonb := to_jsonb(old) - '{attributes,preferences,readings,set_at,updated_at}'::text[];
    has jsonb := to_jsonb(new) - '{attributes,preferences,readings,set_at,updated_at}'::text[];
    key text;
begin
    if was <> has then
        for key in select jsonb_object_keys(has) loop
            if was -> key <> has -> key then
                times := times || jsonb_build_object(key, clock_timestamp());
            end if;
        end loop;
        foreach key in array array[nullif(lower(old.email), lower(new.email)), nullif(old.phone, new.phone)] loop
            if key is not null then
                new.former_addresses := (key || array_remove(new.former_addresses, key))[:10];
            end if;
        end loop;
    end if;
    if new.erased_at is not null then
        new.former_addresses := null;
    end if;
    if old.attributes <> new.attributes then
        times := times || (
            select jsonb_object_agg('attributes.' || name, clock_timestamp())
            from jsonb_each(old.attributes) as earlier (name, value)
            full join jsonb_each(new.attributes) as later (name, value) using (name)
            where earlier.value is distinct from later.value
        );
    end if;
    new.set_at := case when new.erased_at is null then times || coalesce(nullif(new.set_at, old.set_at), '{}') end;
    return new;
end
$$;
