-- The details that the user had before an external id took it over, and that no request with the id has set since.
-- They have the same names as in `set_at`.
alter table users add inherited_details text[];
-- The address by which the id found that user. It is a digest, because it outlasts a change of the address.
alter table users add matched_address_sha256 bytea;

-- Whether PUT and POST take over guests, unless a setting decides. They have done so since migration 0048. If this
-- transaction has run that one on an existing schema, the callers were written for a release without such takeovers.
create table guest_takeovers (by_default boolean not null);
insert into guest_takeovers
select (select run_at <> now() from migrations where number = '0048')
    or (select xmin = pg_current_xact_id()::xid from pg_class where oid = 'alembic_version'::regclass);
