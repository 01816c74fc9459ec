DO $$
DECLARE
    wanted CONSTANT bigint := current_setting('tenure.wanted');
BEGIN
    -- As for an exclusive lock, the exception releases a grant that coincides with the timeout.
    BEGIN
        PERFORM set_config('lock_timeout', current_setting('tenure.wait'), true);
        PERFORM pg_advisory_xact_lock_shared(wanted);
    EXCEPTION WHEN lock_not_available THEN
        RETURN;
    END;
    PERFORM pg_advisory_lock_shared(wanted), set_config('tenure.wanted', '', false);
END
$$
