-- The option is not in `request`, because release 1.0 could then not list broadcasts after a rollback.
alter table broadcasts add skip_one_off boolean not null default false;
