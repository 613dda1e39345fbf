-- Whether a replay job sends to the users' current addresses, instead of those that the requests named.
alter table replay_jobs add column to_current_address boolean not null default false;
