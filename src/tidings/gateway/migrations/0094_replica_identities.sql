-- In a database with a publication for all tables, PostgreSQL only updates or deletes rows that have a replica identity.
-- These tables have no primary key. The weekly partitions of `events` get their identity from the job `retention`, one by
-- one, which also covers those that release 1.3 creates.

-- Writers of the other tables lock this one first, so none of them is left waiting halfway.
lock table only notifications in access exclusive mode;

alter table events replica identity full;
alter table events_default replica identity full;
alter table broadcast_changes replica identity full;
alter table outcome_changes replica identity full;
alter table result_changes replica identity full;
alter table past_removals replica identity full;
alter table bundling replica identity full;
alter table earlier_release replica identity full;
