DO $$
DECLARE
    wanted CONSTANT bigint[] := current_setting('tenure.xact_key');
    own_lock_timeout CONSTANT text := current_setting('lock_timeout');
    own_statement_timeout CONSTANT text := current_setting('tenure.xact_statement_timeout', true);
BEGIN
    -- This takes effect with the next statement.
    IF own_statement_timeout <> '' THEN
        PERFORM set_config('statement_timeout', own_statement_timeout, true);
        PERFORM set_config('tenure.xact_statement_timeout', '', true);
    END IF;

    -- A timeout that is caught undoes only this block, with its setting.
    BEGIN
        PERFORM set_config('lock_timeout', current_setting('tenure.xact_wait'), true);
        IF cardinality(wanted) = 1 THEN
            PERFORM pg_advisory_xact_lock{suffix}(wanted[1]);
        ELSE
            PERFORM pg_advisory_xact_lock{suffix}(CAST(wanted[1] AS integer), CAST(wanted[2] AS integer));
        END IF;
        PERFORM set_config('lock_timeout', own_lock_timeout, true);
    EXCEPTION WHEN lock_not_available THEN
        NULL;
    END;
END
$$
