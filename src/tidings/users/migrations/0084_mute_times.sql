-- When the mute was added. The preference centre shows it if a topic has no name. Existing mutes have none.
alter table mutes add muted_at timestamptz;
alter table mutes alter muted_at set default now();
