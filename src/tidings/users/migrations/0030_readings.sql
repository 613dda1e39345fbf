-- The meaning of each attribute that was imported from a spreadsheet, with the `cell` for which it holds.
alter table users add column readings jsonb not null default '{}';

-- Processes of earlier releases also change and erase users, so a trigger removes the readings of changed attributes.
-- It also removes an imported first or last name that is not a part of the user's new name.
create function drop_outdated_readings() returns trigger language plpgsql set search_path from current as $$
begin
    if new.name is distinct from old.name then
        new.attributes := new.attributes - array(
            select key from jsonb_each(old.readings)
            where value ? 'name' and new.attributes -> key = value -> 'cell'
                and strpos(lower(old.name), lower(value ->> 'cell')) > 0
                and not coalesce(
                    regexp_split_to_array(lower(new.name), '[\s,]+')
                        @> regexp_split_to_array(lower(value ->> 'cell'), '[\s,]+'),
                    false
                )
        );
    end if;
    new.readings := (
        select coalesce(jsonb_object_agg(key, value), '{}') from jsonb_each(new.readings)
        where new.attributes -> key = value -> 'cell'
    );
    return new;
end
$$;
create trigger drop_outdated_readings before update of name, attributes, readings on users
    for each row when (new.readings <> '{}') execute function drop_outdated_readings();

-- The name of a user after an import. A line with only the first or only the last name keeps the other part.
create function merged_name(said text, said_attributes jsonb, kept text, kept_attributes jsonb) returns text
language sql immutable as $$
    select case
        when said is null then kept
        when kept is null or said_attributes ?& array['first_name', 'last_name'] then said
        when said = said_attributes ->> 'first_name' then case
            when kept_attributes ->> 'last_name' <> '' then said || ' ' || (kept_attributes ->> 'last_name')
            when kept = kept_attributes ->> 'first_name' then said
            else kept
        end
        when said = said_attributes ->> 'last_name' then case
            when kept_attributes ->> 'first_name' <> '' then (kept_attributes ->> 'first_name') || ' ' || said
            when kept = kept_attributes ->> 'last_name' then said
            else kept
        end
        else said
    end
$$;
