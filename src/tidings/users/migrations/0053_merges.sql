-- A merged user's row keeps only its ids and `merged_into`, which always names a user who is not merged.
-- The row also gets `erased_at`, so that every query for present users leaves it out.
alter table users add merged_into uuid;

-- Other services poll this list, as they do for erasures.
create table merges (
    number bigint generated always as identity primary key,
    user_id uuid not null unique,
    merged_into uuid not null,
    merged_at timestamptz not null default now()
);
