-- Only processes of the first release needed it.
drop table alembic_version;
