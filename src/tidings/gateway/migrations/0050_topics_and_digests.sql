-- `digest_key` is the same for the events that wait for one digest. `digest_id` is the digest that an event went into.
alter table notifications add topic text collate "C", add actor_id text, add digest_key bytea, add digest_id uuid;
