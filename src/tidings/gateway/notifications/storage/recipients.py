"""The address of record: where a notification went, or where its request wants it to go."""

RECIPIENT = """
coalesce(
    (
        select e.recipient from events e where e.notification_id = {row}.id and e.recipient is not null
        order by e.status = 'sent' desc, e.attempt desc, e.at desc limit 1
    ),
    case when {row}.message ->> 'address' is not null
        then jsonb_build_object('address', {row}.message -> 'address') end
)
"""
"""SQL for the `RecordedRecipient` of the notification in a `row`; null if none is recorded."""
