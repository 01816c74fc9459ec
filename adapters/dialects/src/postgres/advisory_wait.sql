DO $$
DECLARE
    wanted CONSTANT bigint := current_setting('tenure.wanted');
BEGIN
    -- A timeout that is caught is not logged. It may coincide with the grant, so this block waits
    -- for a transaction-level lock, which the exception releases.
    BEGIN
        PERFORM set_config('lock_timeout', current_setting('tenure.wait'), true);
        PERFORM pg_advisory_xact_lock(wanted);
    EXCEPTION WHEN lock_not_available THEN
        RETURN;
    END;
    PERFORM pg_advisory_lock(wanted), set_config('tenure.wanted', '', false);
END
$$
