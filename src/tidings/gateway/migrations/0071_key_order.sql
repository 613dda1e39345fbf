-- The order of the keys in a schedule's variables (contracts/key_order.py). Gateways of earlier releases would reject
-- it as a field of `notification`.
alter table schedules add column key_order text;
