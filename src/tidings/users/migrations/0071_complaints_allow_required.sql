-- A complaint about an optional category lets all required categories through. Builds between 1.0 and 1.1 stored
-- `security` for it. Release 1.0 does not read the column.
update suppressions set allows = 'required' where allows = 'security';
