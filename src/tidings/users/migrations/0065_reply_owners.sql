-- `unconfirmed_ids` are the accounts that had a reply's number unconfirmed. `sharer_ids` are the other users who had
-- it, if it was shared with these or among themselves. The reply then has no `user_id`.
-- `advertising_sender` is the sender for advertising that it went to, if any.
alter table replies add column sharer_ids uuid[], add column unconfirmed_ids uuid[], add column advertising_sender text;

create or replace function empty_reply() returns trigger language plpgsql as $$
begin
    new.digest := null;
    new.phone := null;
    new."to" := null;
    new.advertising_sender := null;
    new.text := null;
    new.media := null;
    new.treated_as := null;
    new.user_id := null;
    new.sharer_ids := null;
    new.unconfirmed_ids := null;
    new.pending := true;
    return new;
end
$$;

-- The only other user with a user's number, if the two form a pair: an account and its guest. They share their replies.
create function phone_partner(person users) returns uuid language plpgsql stable set search_path from current as $$
begin
    return (
        with others as (
            select * from users
            where phone = person.phone and id <> person.id and erased_at is null and coalesce(confirmations ? phone, true)
            limit 2
        )
        select id from others
        where (select count(*) from others) = 1
            and (external_id is null) <> (person.external_id is null)
            and (email is null or person.email is null or lower(email) = lower(person.email))
            and confirmations ->> phone is null and person.confirmations ->> phone is null
    );
end
$$;

-- Replies of other users stay, even if they came from this user's number.
create or replace function erase_replies() returns trigger language plpgsql set search_path from current as $$
begin
    if new.merged_into is null then
        update replies set deleted_at = now()
        where user_id = old.id
            or sharer_ids && (old.id || array(select id from users where merged_into = old.id))
            or phone = old.phone and coalesce(old.confirmations ? old.phone, true)
                and (user_id is null and sharer_ids is null
                    or unconfirmed_ids && (old.id || array(select id from users where merged_into = old.id))
                    or user_id = (select phone_partner(old)));
    end if;
    return null;
end
$$;
