-- `said_by`: the user whose opt-out this row is a copy of, and whose opt-in ends it. It is null in a user's own row, and
-- if several users have opted out, the user is erased, or an earlier release has stored the row.
alter table opt_outs add said_by uuid;

-- These are triggers, because processes of earlier releases also store opt-outs and erase users.
-- Only the primary key may find the row. By outdated statistics, each row of an import would read all the others.
create function share_opt_out() returns trigger language plpgsql set search_path from current set enable_seqscan = off as $$
begin
    if (select said_by is not null and said_by is distinct from new.said_by from opt_outs
        where (subject, channel, category) = (new.subject, new.channel, new.category)) then
        update opt_outs set said_by = null where (subject, channel, category) = (new.subject, new.channel, new.category);
    end if;
    return new;
end
$$;
create trigger share_opt_out before insert on opt_outs for each row execute function share_opt_out();

create function erase_said_by() returns trigger language plpgsql set search_path from current as $$
begin
    update opt_outs set said_by = null where said_by = old.id;
    return null;
end
$$;
create trigger erase_said_by after update of erased_at on users for each row
    when (new.erased_at is not null) execute function erase_said_by();
