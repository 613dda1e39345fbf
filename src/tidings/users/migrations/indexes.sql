-- Indexes that are built while the service works.

create index mutes_by_address on mutes (unsubscribed_address) where unsubscribed_address is not null;

create index audit_log_by_correlation on audit_log (correlation_id, id);

create index removed_push_tokens_by_removal on removed_push_tokens (removed_at);
create index removed_push_tokens_by_token on removed_push_tokens (token_digest(token));

-- The beginnings of addresses and names.
create index users_by_beginning_of_email on users (search_form(email) text_pattern_ops) where erased_at is null;
create index users_by_beginning_of_name on users (search_form(name) text_pattern_ops) where erased_at is null;
-- The words of names: `connor` finds `Sean O'Connor`.
create index users_by_words_of_name on users using gin (words_of(search_form(name))) with (fastupdate = off)
    where erased_at is null and name is not null;

-- Whole phone numbers, and their beginnings.
create index users_by_phone on users (phone text_pattern_ops, created_at desc, id desc)
    where erased_at is null and phone is not null;
-- Their last digits.
create index users_by_end_of_phone on users (reverse(phone) text_pattern_ops)
    where erased_at is null and phone is not null;

-- Without `fastupdate`, a look-up does not have to read a list of recent changes.
create index users_by_former_address on users using gin (former_addresses) with (fastupdate = off)
    where former_addresses is not null;

create index opt_outs_by_author on opt_outs (said_by) where said_by is not null;
create index opt_outs_narrowed on opt_outs (narrowed_from) where narrowed_from is not null;

create index users_by_merged_into on users (merged_into) where merged_into is not null;

create index replies_by_sharer on replies using gin (sharer_ids) with (fastupdate = off) where sharer_ids is not null;
