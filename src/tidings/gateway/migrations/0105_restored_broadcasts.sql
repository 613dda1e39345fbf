-- A restored broadcast cannot be retried, because its failed recipients may have got it after the backup.
alter table broadcasts add column is_restored boolean not null default false;
update broadcasts set is_restored = true
where id < (select id from audit_log where action = 'backup.restored' order by id desc limit 1);
