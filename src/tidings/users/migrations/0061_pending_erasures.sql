-- Erasures that wait for a last notification. Each has a row for each of its users and addresses. An address
-- also covers the guests who are stored there in the meantime.
create table pending_erasures (
    erasure_id uuid not null,
    user_id uuid unique,
    address text unique,
    notification_ids uuid[] not null,
    erase_by timestamptz not null,
    actor text not null,
    check (num_nonnulls(user_id, address) = 1)
);
create index pending_erasures_by_id on pending_erasures (erasure_id);
