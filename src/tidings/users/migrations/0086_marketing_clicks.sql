-- Unsubscribe in a mail program stops all of `marketing`, but 2.0 stores it as a mute of the topic's first prefix. In 2.0,
-- only that button sets `unsubscribed_address`, so deliberate mutes stay. A trigger converts the clicks, because processes
-- of 2.0 go on storing them.
create function convert_marketing_click() returns trigger language plpgsql set search_path from current as $$
begin
    -- The rows of one click have one time. Besides `marketing`, they name the categories that replaced it in lists.
    with clicked as (
        delete from mutes
        where (user_id, topic, channel, unsubscribed_address) = (new.user_id, new.topic, new.channel, new.unsubscribed_address)
            and (category = new.category or muted_at = new.muted_at)
        returning category
    )
    insert into opt_outs (subject, channel, category, said_at, said_by)
    select subject, new.channel, category, coalesce(new.muted_at, now()), said_by
    from clicked, (values (uuid_send(new.user_id), null), (new.unsubscribed_address, new.user_id)) as reached (subject, said_by)
    order by 1, 3
    on conflict do nothing;
    return null;
end
$$;
create trigger convert_marketing_click after update of unsubscribed_address on mutes for each row
    when (new.category = 'marketing' and new.unsubscribed_address is not null)
    execute function convert_marketing_click();

-- A user may have another address by now, which gets the opt-out too.
with clicks as (
    update mutes set unsubscribed_address = unsubscribed_address
    where category = 'marketing' and unsubscribed_address is not null
    returning user_id
)
insert into opt_outs_to_spread select distinct user_id from clicks on conflict do nothing;
