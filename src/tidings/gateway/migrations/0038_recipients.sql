-- The address that an attempt used, and the user's external id at that time.
alter table events add column recipient jsonb;

-- Redaction and erasure remove both. A trigger also sees those by processes of the previous release.
create function forget_recipient() returns trigger language plpgsql as $$
begin
    new.message := new.message - 'address';
    update events set recipient = null where notification_id = new.id and recipient is not null;
    return new;
end
$$;
create trigger forget_recipient before update of redacted_at on notifications
    for each row when (new.redacted_at is not null) execute function forget_recipient();
