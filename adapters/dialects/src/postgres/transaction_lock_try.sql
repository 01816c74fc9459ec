SELECT CASE
    WHEN strpos(version(), '-YB-') > 0 THEN 'yugabyte'
    WHEN pg_is_in_recovery() THEN 'standby'
    WHEN current_setting('transaction_isolation') IN ('repeatable read', 'serializable')
        THEN current_setting('transaction_isolation')
    WHEN pg_try_advisory_xact_lock({key}) THEN 'held'
    ELSE 'busy'
END || ',' || CASE
    WHEN current_setting('tenure.xact_tried', true) = 'on' THEN 'on'
    WHEN set_config('tenure.xact_tried', 'on', true) = 'on' THEN 'new'
END AS outcome
