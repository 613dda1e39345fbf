-- Look-ups by key only allow plain index scans, and some of them read the salt.
create unique index address_salt_by_salt on address_salt (salt);

-- A single statement with `or` would need a bitmap scan, which a merge turns off.
create or replace function erase_left_guests() returns trigger language plpgsql
set search_path from current set enable_seqscan = off as $$
begin
    delete from left_guests where guest_id = old.id;
    delete from left_guests where account_id = old.id and new.merged_into is null;
    return null;
end
$$;
