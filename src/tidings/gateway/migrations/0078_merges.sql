-- A copy of the user service's list of merges. `merged_into` always names a user who is not merged.
-- The ids are texts, like the `user_id` of notifications.
create table merges (
    number bigint primary key,
    user_id text not null unique,
    merged_into text not null,
    merged_at timestamptz not null
);
create index merges_by_remaining_user on merges (merged_into);
create index merges_by_time on merges (merged_at);

-- The other ids of the same person: the remaining user's, and those of all users merged into that one.
create function other_user_ids(asked text) returns text[]
language plpgsql stable set search_path from current as $$
declare
    remaining text := coalesce((select merged_into from merges where user_id = asked), asked);
begin
    return array_remove(remaining || array(select user_id from merges where merged_into = remaining), asked);
end
$$;
