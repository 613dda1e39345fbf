-- Redaction and erasure also remove the name that a request gave a guest, in processes of the previous release too.
create or replace function forget_recipient() returns trigger language plpgsql as $$
begin
    new.message := new.message - 'address' - 'guest_name';
    update events set recipient = null where notification_id = new.id and recipient is not null;
    return new;
end
$$;
