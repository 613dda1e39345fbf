-- In versions from before 1.0, `+` joins texts. Only a compiled email shows which release stored it: since 1.0, it has
-- the field `text_late`. The result is null for a version without an email.
create function predates_1_0(forms jsonb) returns boolean language sql immutable
    return not jsonb_path_query_first(forms, '$.*.email ? (@.type() == "object")') ? 'text_late';

-- Up to this time, all emails are from before 1.0. So the versions between them are too.
alter table installation add before_1_0_until timestamptz;
update installation set before_1_0_until = (
    select max(created_at) from versions
    where predates_1_0(forms)
        and created_at < (select coalesce(min(created_at), 'infinity') from versions where not predates_1_0(forms))
);
