-- Redis and the broker hold this id, so that they serve no other installation. A restore replaces it.
create table installation (id uuid primary key default gen_random_uuid());
insert into installation default values;
