-- `definitions` are the filters of the audience at the start, for as long as it is being read. `warnings` are those
-- of the response that accepted the broadcast.
alter table broadcasts add column definitions json, add column warnings jsonb not null default '[]';

-- A user who is skipped as `same_address` has the digest of that address in `shared_address`. If the recipient who
-- holds the address cannot get the notification there, the user is due at `shared_due_at` instead.
alter table broadcast_recipients add column shared_address uuid, add column shared_due_at timestamptz;
