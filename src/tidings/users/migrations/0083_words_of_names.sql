-- The words of a name, for the search. The separators are listed, because the letters depend on the database's locale:
-- ASCII and Latin-1 spaces and punctuation, the modifier apostrophe, general punctuation, and that of East Asia.
create function words_of(written text) returns tsvector language sql immutable parallel safe as $$
    select array_to_tsvector(array_remove(regexp_split_to_array(
        written, '[\u0001-/:-@[-`{-\u00bf\u02bc\u2000-\u206f\u3000-\u3002\u30fb]+'
    ), ''))
$$;

drop index if exists users_by_second_name, users_by_third_name, users_by_fourth_name;
