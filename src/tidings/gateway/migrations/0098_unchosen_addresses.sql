-- Null: the job skips dead letters whose users have another address. Jobs that are running keep their choice.
alter table replay_jobs alter column to_current_address drop not null, alter column to_current_address drop default;
