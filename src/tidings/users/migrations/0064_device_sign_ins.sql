-- When the user last signed in on the device, so that an older request of another user does not bring it back.
-- If it is null, the time of the removal counts.
alter table removed_push_tokens add registered_at timestamptz;
