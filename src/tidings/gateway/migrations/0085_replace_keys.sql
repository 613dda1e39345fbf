-- Only the notifications of a recipient's latest request with a `replace_key` have a `replace_fingerprint`.
-- `written_at` is the time by which requests with one key are ordered.
alter table notifications add replace_key text, add replace_fingerprint bytea, add written_at timestamptz;
