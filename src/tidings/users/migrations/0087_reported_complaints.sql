-- A reported complaint allows required emails. Release 2.0 still decides by the category of the reported email, so
-- two triggers correct what it writes while it runs beside this release.

-- A further report stops nothing more. An operator's entry still does, because triggers fire in the order of their
-- names, and `clear_suppression_cause` comes later.
create function allow_required_again() returns trigger language plpgsql as $$
begin
    new.allows := 'required';
    return new;
end
$$;
create trigger allow_required_again before update of allows on suppressions
    for each row when (old.reason = 'complaint' and old.allows = 'required')
    execute function allow_required_again();

-- Only the audit log tells a new entry of the email service from an operator's.
create function allow_required_after_report() returns trigger language plpgsql as $$
begin
    update suppressions set allows = 'required' where id = new.subject::uuid and allows is distinct from 'required';
    return null;
end
$$;
create trigger allow_required_after_report after insert on audit_log
    for each row when (new.action = 'suppression.added' and new.actor = 'email' and new.detail ->> 'reason' = 'complaint')
    execute function allow_required_after_report();

-- An entry that an operator has added, before or after a report, has no cause. Neither has the report about an
-- unidentified email, so the audit log decides. Where the log has been dropped, the source may name a notification.
--
-- The log does not name the entries of an imported suppression list. Such an import has either created the entry,
-- within the 10 seconds that a batch may take, or it is the transaction that last wrote it.
update suppressions as entry set allows = 'required', tried_by = null, next_try_at = null
where reason = 'complaint' and email is not null and allows is distinct from 'required' and (
    allows is not null or category is not null or (
        select (count(*) > 0 or source like '% (notification %)')
            and count(*) filter (where actor <> 'email') = 0
            and not exists (
                select from audit_log as imported
                where imported.action = 'suppressions.imported' and (
                    imported.xmin = entry.xmin
                    or imported.at between created_at and created_at + interval '10 seconds'
                    and count(*) filter (where added.action = 'suppression.added') = 0
                )
            )
        from audit_log as added
        where subject = entry.id::text and action in ('suppression.added', 'suppression.extended')
    )
);
