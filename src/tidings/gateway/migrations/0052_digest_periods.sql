-- The period of each category since `noted_at`, and when its held notifications last got their times by it.
create table digest_periods (
    category text primary key,
    period text not null,
    noted_at timestamptz not null,
    followed_at timestamptz not null
);
