-- The category to which the members of a list subscribe.
alter table audiences add category text;

-- How a user came to be stored: `test_send`, `send` or `stored` (origins.py). Earlier releases leave it null.
alter table users add origin text;

-- The wider opt-out that this one remains of after a subscription: '' for the channel, or a sender's key.
alter table opt_outs add narrowed_from text;

-- The memberships that `unsubscribe` removed, each with its opt-out. They come back if the recipient ends that opt-out.
create table left_lists (
    user_id uuid not null,
    audience bigint not null,
    channel text not null,
    category text not null,
    primary key (user_id, audience, channel, category)
);

create function forget_left_lists() returns trigger language plpgsql set search_path from current as $$
begin
    delete from left_lists where user_id = new.user_id;
    return null;
end
$$;
create trigger forget_left_lists after insert on erasures for each row execute function forget_left_lists();
