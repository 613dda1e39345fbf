-- Run this after the output of `tidings outbox sql`.
create table bookings (
    id integer generated always as identity primary key,
    customer text not null,
    starts_at timestamptz not null
);
alter table tidings_outbox add booking_id integer references bookings on delete cascade;
-- Without this index, each deleted booking reads the whole outbox.
create index on tidings_outbox (booking_id);
