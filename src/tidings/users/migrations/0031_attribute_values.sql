-- How filters read the value of an attribute. `reading` is its entry in `users.readings`, if it has one.

create function has_value(value jsonb, reading jsonb) returns boolean language sql immutable as $$
    select coalesce(value not in ('null', '""', '[]', '{}'), false)
        and reading -> 'nothing' is null and reading -> 'tags' is distinct from '[]'
$$;

create function number_in(value jsonb, reading jsonb) returns numeric language sql immutable as $$
    select case
        when reading ? 'number' then (reading -> 'number')::numeric
        when value #>> '{}' ~ '^-?[0-9]{1,100}(\.[0-9]{1,100})?$' then (value #>> '{}')::numeric
    end
$$;

create function boolean_in(value jsonb, reading jsonb) returns boolean language sql immutable as $$
    select case
        when reading ? 'cell' then (reading -> 'boolean')::boolean
        when lower(value #>> '{}') in ('true', 'false') then lower(value #>> '{}') = 'true'
    end
$$;

-- The time in UTC. PostgreSQL 15 cannot try a cast without failing the statement, so only valid parts are cast.
create function time_in(value jsonb, reading jsonb) returns timestamp language plpgsql immutable as $$
declare
    said text := coalesce(reading ->> 'date', value #>> '{}');
    day date;
begin
    if said ~ '^(?!0000)[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])([^0-9]|$)' then
        day := make_date(left(said, 4)::int, substr(said, 6, 2)::int, 1) + (substr(said, 9, 2)::int - 1);
        if extract(day from day) <> substr(said, 9, 2)::int then
            return null;
        end if;
        said := upper(substr(said, 11));
        if said !~ '^[T ]([01][0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9](\.[0-9]{1,9})?)? ?(Z|UTC|[-+](0[0-9]|1[0-5])(:?[0-5][0-9])?)?$' then
            return day;
        elsif said ~ '[-+]' then
            return (day + substr(said, 2)::timetz) at time zone 'UTC';
        end if;
        return day + substr(said, 2)::time;
    elsif said ~ '^([1-9][0-9]{8,9}(\.[0-9]{1,9})?|1[0-9]{12})$' and (reading -> 'cell' is null or reading ? 'number') then
        return to_timestamp(left(said, 10)::float8) at time zone 'UTC';
    end if;
    return null;
end
$$;

-- Whether an item of a list is wanted. `texts` and `numbers` are sets: objects with the wanted values as keys.
create function has_item(items jsonb, texts jsonb, numbers jsonb) returns boolean language plpgsql immutable as $$
declare
    item jsonb;
begin
    for place in 0 .. jsonb_array_length(items) - 1 loop
        item := items -> place;
        if texts ? (item #>> '{}') then
            return true;
        elsif jsonb_typeof(item) = 'number' then
            if numbers ? trim_scale(item::numeric)::text then
                return true;
            end if;
        end if;
    end loop;
    return false;
end
$$;
