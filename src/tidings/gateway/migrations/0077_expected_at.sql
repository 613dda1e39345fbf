-- When a worker should next get the message of a notification that was delayed or requeued (dispatch/overdue_store.py).
-- After a restore, it is infinity until `tidings requeue`. Gateways of the previous release do not write it.
alter table notifications add expected_at timestamptz;
