-- In a database with a publication for all tables, PostgreSQL only updates or deletes rows that have a replica identity.
-- These tables have no primary key.
alter table pending_erasures replica identity full;
alter table guest_takeovers replica identity full;
alter table address_salt replica identity full;
