-- The upgrade from 1.x is a stop and a start, so rows get today's form once, and what served its processes is dropped.

-- A build before 1.0 may have made a category required, and left its digest.
update categories set digest = null where required and digest is not null;

drop trigger opt_outs_of_the_first_release on audit_log;
drop trigger keep_frequencies on users;
drop function note_opt_outs(), keep_frequencies();
drop table alembic_version;
