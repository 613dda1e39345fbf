-- The digest of the address whose mail program asked for the mute. An erasure leaves an opt-out there.
alter table mutes add unsubscribed_address bytea;
