alter table categories add column digest jsonb;

-- How often a user wants the digest of each category; null if they have not chosen.
create function frequencies_in(preferences jsonb) returns jsonb language sql immutable as $$
    select jsonb_object_agg(key, value -> 'every') from jsonb_each(preferences -> 'categories')
    where value ->> 'every' is not null
$$;

-- Processes of earlier releases write a choice back without `every`. Later ones always write the field.
create function keep_frequencies() returns trigger language plpgsql set search_path from current as $$
declare
    chosen record;
begin
    for chosen in select * from jsonb_each(frequencies_in(old.preferences)) loop
        if not new.preferences -> 'categories' -> chosen.key ? 'every' then
            new.preferences = jsonb_set(new.preferences, array['categories', chosen.key, 'every'], chosen.value);
        end if;
    end loop;
    return new;
end
$$;
create trigger keep_frequencies before update of preferences on users
    for each row execute function keep_frequencies();

-- Like a new time zone, a new frequency changes when waiting notifications are due.
create constraint trigger note_frequency after update of preferences on users deferrable initially deferred
    for each row when (frequencies_in(old.preferences) is distinct from frequencies_in(new.preferences))
    execute function note_move();
