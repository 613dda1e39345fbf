create table person (id text primary key, email text not null, name text not null);

create table notification (
    id uuid primary key,
    request_id text not null unique,
    user_id text not null,
    channel text not null,
    template_id text not null,
    variables jsonb not null,
    status text not null default 'accepted',
    accepted_at timestamptz not null default now(),
    updated_at timestamptz not null default now()
);
