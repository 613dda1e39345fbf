-- Indexes that are built while the service works: see kit/postgres/indexes.py.

-- The messages of one person that expire. `items_expiring` has those of all people, in the order of time.
create index items_expiring_of_person on items (user_id, sandbox, expires_at)
    where expires_at is not null and not hidden;

-- Old messages. A BRIN index would soon find most of the table, because marks move rows, and new ones fill the gaps.
create index items_by_creation on items (created_at);

-- The messages of all people that a cancel withdraws. Those of one request share their entries.
create index items_by_topic on items (topic) where topic is not null and not hidden;
create index items_by_request on items (request_id) where request_id is not null and not hidden;
