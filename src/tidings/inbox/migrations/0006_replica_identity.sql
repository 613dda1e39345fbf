-- In a database with a publication for all tables, PostgreSQL only updates rows that have a replica identity.
alter table erasures_read replica identity full;
