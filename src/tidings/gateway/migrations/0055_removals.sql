-- Users who were removed from a topic or prefix, until no event can be accepted late for them (removals/worker.py).
create table removals (
    id uuid primary key,
    user_ids text[] not null,
    topic text collate "C" not null,
    only_tests boolean not null,
    actor text not null,
    removed_at timestamptz not null,
    look_again_at timestamptz not null
);
create index removals_due on removals (look_again_at);

-- Digests that are being cancelled because of a removal. Their other events need a new digest.
create table withdrawn_digests (id uuid primary key, user_id text not null);
