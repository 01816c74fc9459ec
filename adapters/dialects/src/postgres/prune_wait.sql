DO $$
DECLARE
    writers text[];
    deadline CONSTANT timestamptz := clock_timestamp() + interval '3s';
BEGIN
    LOOP
        -- A transaction that has no snapshot now will see the floor in its next statement.
        PERFORM pg_stat_clear_snapshot();
        writers := ARRAY(
            SELECT virtualtransaction FROM pg_locks
            WHERE relation = 'tenure_v1_lease'::regclass AND mode = 'RowExclusiveLock'
                AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
                AND pid NOT IN (SELECT pid FROM pg_stat_activity WHERE backend_xmin IS NULL)
                AND (writers IS NULL OR virtualtransaction = ANY (writers)));
        EXIT WHEN cardinality(writers) = 0;
        IF clock_timestamp() > deadline THEN
            RAISE lock_not_available USING MESSAGE =
                'a transaction that writes to tenure_v1_lease has been running for more than 3 s';
        END IF;
        PERFORM pg_sleep(0.005);
    END LOOP;
END
$$
