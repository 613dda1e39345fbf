-- In the collation "C", the topics with one prefix are a range of an index.
create table followers (
    topic text collate "C" not null,
    user_id uuid not null,
    since timestamptz not null default now(),
    primary key (topic, user_id)
);
create index followers_by_user on followers (user_id, topic);

-- An empty `category` or `channel` means all of them.
create table mutes (
    user_id uuid not null,
    topic text collate "C" not null,
    category text collate "C" not null,
    channel text collate "C" not null,
    primary key (user_id, topic, category, channel)
);

-- Processes of earlier releases also erase users.
create function forget_topics() returns trigger language plpgsql set search_path from current as $$
begin
    delete from followers where user_id = new.user_id;
    delete from mutes where user_id = new.user_id;
    return null;
end
$$;
create trigger forget_topics after insert on erasures for each row execute function forget_topics();
