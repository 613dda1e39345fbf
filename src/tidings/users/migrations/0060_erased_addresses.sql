-- Keyed digests of the addresses of erased users, so that an import can warn when it brings one back.
-- They have no id and no date, so they do not lead to the erased user.
create table erased_addresses (digest bytea primary key);
