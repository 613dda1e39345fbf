-- A message can outlive its notification, so it must be found without the gateway. `owner` is the API key that
-- sent it. Both are null in messages that release 1.3 has stored.
alter table items add request_id text collate "C", add owner text;
