SELECT set_config('lock_timeout', '#', true) AS limited
WHERE set_config('tenure.own_lock_timeout', current_setting('lock_timeout'), true) IS NOT NULL
    AND set_config('tenure.check_began', CAST(date_part('epoch', clock_timestamp()) AS text), true) IS NOT NULL
    AND random() >= 0
