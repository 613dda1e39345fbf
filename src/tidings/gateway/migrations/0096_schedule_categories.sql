-- Stored schedules name the values that they had by default, so that they keep sending the same notification.

update schedules set notification = notification || '{"category": "general"}'
where notification ->> 'content' is not null and notification ->> 'category' is null;

update schedules set notification = notification || '{"confidential": false}'
where notification ->> 'category' = 'security' and notification ->> 'confidential' is null;
