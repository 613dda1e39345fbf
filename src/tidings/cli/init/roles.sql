-- Roles and schemas of Tidings' services. It can be repeated: existing ones stay, lost rights are granted again,
-- and objects of others are rejected. `tidings.setup` names the database, the roles and the schemas.
do $tidings$
declare
    setup constant json := current_setting('tidings.setup');
    mark constant text := format('Made by tidings init for the database %s', current_database());
    one record;
    role_id oid;
    schema_owner oid;
    other name;
begin
    if current_database() <> setup ->> 'database' then
        raise exception 'This is the database %. Connect to %, which Tidings is to work in.',
            current_database(), setup ->> 'database';
    end if;
    perform pg_advisory_xact_lock(hashtext('tidings-provision'));

    for one in select * from json_to_recordset(setup -> 'logins')
        as login (schema text, role text, password text, is_known boolean, is_new boolean, file text)
    loop
        role_id := to_regrole(quote_ident(one.role));
        if role_id is null then
            execute format('create role %I login password %L', one.role, one.password);
            execute format('comment on role %I is %L', one.role, mark);
            role_id := to_regrole(quote_ident(one.role));
        elsif shobj_description(role_id, 'pg_authid') is distinct from mark then
            raise exception '%', format(
                'The role %I already exists, and was not created for this database. If the secrets folder leads to '
                'another database, name that one in the administrator''s URL. Otherwise choose other names with '
                '--prefix. If no other application uses the role, you can allow it here: COMMENT ON ROLE %I IS %L;',
                one.role, one.role, mark);
        elsif one.is_new then
            execute format('alter role %I password %L', one.role, one.password);
        elsif not one.is_known then
            raise exception '%', format(
                'The role %I already exists, but its password is missing in the folder. If this database was '
                'restored or belongs to another folder, copy all files of that folder here: with a new service_secret, '
                'opt-outs of addresses no longer count. If only the file %s is lost, restore it, or give all roles '
                'new passwords with --new-passwords.', one.role, one.file);
        end if;
        if not (select rolcanlogin from pg_roles where oid = role_id) then
            execute format('alter role %I login', one.role);
        end if;
        if not has_database_privilege(role_id, current_database(), 'connect') then
            execute format('grant connect on database %I to %I', current_database(), one.role);
        end if;

        -- Without superuser rights, a user can only give a schema to a role that the user is a member of.
        if not pg_has_role(role_id, 'usage') then
            -- By name, because the keyword crashes the server in some releases of Supabase.
            execute format('grant %I to %I', one.role, current_user);
        end if;
        select nspowner into schema_owner from pg_namespace where nspname = one.schema;
        if not found then
            execute format('create schema %I authorization %I', one.schema, one.role);
        elsif schema_owner <> role_id then
            raise exception '%', format(
                'The schema %I already exists, and belongs to %s. Name an empty database; or, if the schema is '
                'one of Tidings, hand it over: ALTER SCHEMA %I OWNER TO %I;',
                one.schema, schema_owner::regrole, one.schema, one.role);
        end if;
        if not (has_schema_privilege(role_id, one.schema, 'usage')
            and has_schema_privilege(role_id, one.schema, 'create'))
        then
            execute format('grant all on schema %I to %I', one.schema, one.role);
        end if;
        for other in
            select distinct case grantee when 0 then 'public' else quote_ident(pg_get_userbyid(grantee)) end
            from pg_namespace, aclexplode(nspacl)
            where nspname = one.schema and (grantee = 0 or grantee <> role_id and pg_get_userbyid(grantee) in (
                select login ->> 'role' from json_array_elements(setup -> 'logins') as login
            ))
        loop
            execute format('revoke all on schema %I from %s', one.schema, other);
        end loop;
    end loop;
end
$tidings$;
