-- An erasure separates the holder of a shared address from their notification. The users who are skipped for that
-- address then keep the id of the notification, because they take over if it is not sent.
alter table broadcast_recipients add column holder_notification uuid;
