-- Null for all earlier versions, whose notifications only expire if a request says so.
alter table versions add expires_after jsonb;
alter table drafts add expires_after jsonb;
