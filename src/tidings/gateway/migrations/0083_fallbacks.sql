-- The `after_seconds` of a fallback that quiet hours have moved. Until then, its `send_at` shows that time.
alter table notifications add fallback_delay interval;
-- Set on a digest whose provider reports nothing after the send, for fallbacks with `unless: reached`.
alter table notifications add expects_no_receipt boolean;

-- Fallbacks that are not needed any more, but that a worker may have (notifications/unneeded_fallbacks.py).
create table unneeded_fallbacks (
    id uuid primary key,
    reason text,
    detail text not null,
    due_at timestamptz not null
);
create index unneeded_fallbacks_by_time on unneeded_fallbacks (due_at);
