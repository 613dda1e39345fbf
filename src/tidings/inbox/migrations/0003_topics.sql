-- An inbox has a limited number of messages, so a filter by topic needs no index.
alter table items add topic text collate "C";
