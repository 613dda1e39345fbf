-- `taken_over_at`: when an external id took over the user through an address that may be unconfirmed.
-- `set_at`: when each detail was last set, by its column or by `attributes.` and its name. The key '' has the time for
-- all other details. Until the first update, that is `updated_at`.
-- `former_addresses`: the last ten email addresses and phone numbers that the user had before, newest first.
alter table users add taken_over_at timestamptz, add set_at jsonb, add former_addresses text[];

-- Processes of earlier releases also change users, and do not know the columns. Times that a statement writes to
-- `set_at` are added to the others. Loops are several times faster than a join here, which matters for imports.
create function note_set_at() returns trigger language plpgsql as $$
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
        for key in select jsonb_object_keys(old.attributes || new.attributes) loop
            if old.attributes -> key is distinct from new.attributes -> key then
                times := times || jsonb_build_object('attributes.' || key, clock_timestamp());
            end if;
        end loop;
    end if;
    new.set_at := case when new.erased_at is null then times || coalesce(nullif(new.set_at, old.set_at), '{}') end;
    return new;
end
$$;
create trigger note_set_at before update on users for each row execute function note_set_at();
