-- Messages with smaller ids were accepted before an external id took over the user, and stay hidden.
alter table inboxes add closed_before uuid;

-- Processes of earlier releases also store messages, and do not know the column.
create function hide_if_closed() returns trigger language plpgsql set search_path from current as $$
begin
    if new.id < (select closed_before from inboxes where user_id = new.user_id and sandbox = new.sandbox) then
        new.hidden := true;
        new.content := '';
    end if;
    return new;
end
$$;
create trigger hide_if_closed before insert on items for each row execute function hide_if_closed();
