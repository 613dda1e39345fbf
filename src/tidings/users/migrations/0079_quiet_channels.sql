-- In release 1, quiet hours with both email and push applied to every channel. They keep that effect.
update users set preferences = jsonb_set(preferences, '{quiet_hours}', (
    select jsonb_agg(
        case when hours -> 'channels' @> '["email", "push"]' then hours - 'channels' else hours end
        order by place
    )
    from jsonb_array_elements(preferences -> 'quiet_hours') with ordinality as stored (hours, place)
))
where preferences @> '{"quiet_hours": [{"channels": ["email", "push"]}]}';
