-- The one gateway that posts to an endpoint, so that it knows how many requests are open.
alter table callback_endpoints add column leased_by uuid, add column leased_until timestamptz;
