SELECT CASE
    WHEN strpos(version(), '-YB-') > 0 THEN 'yugabyte'
    WHEN pg_is_in_recovery() THEN 'standby'
    WHEN current_setting('transaction_isolation') IN ('repeatable read', 'serializable')
        THEN current_setting('transaction_isolation')
    WHEN pg_try_advisory_xact_lock{suffix}({key}) THEN 'held'
    ELSE 'busy'
END || ',' || {evidence} AS outcome
