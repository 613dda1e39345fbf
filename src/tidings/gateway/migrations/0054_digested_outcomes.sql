-- Events that went into a digest are counted as `digested`, although their status is `suppressed`. Gateways of all
-- releases read this column as text. The function is edited because its text contains the time at which counting began.
do $migration$
begin
    execute replace(
        pg_get_functiondef('count_outcomes'::regproc),
        $$coalesce(provider, ''), status,$$,
        $$coalesce(provider, ''), case reason when 'digested' then reason else status end,$$
    );
end
$migration$;
