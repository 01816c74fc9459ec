-- The columns for readers. Adding one locks its table, so it is done last, only once, and never waits long.
DO $$
DECLARE
    before CONSTANT text := current_setting('lock_timeout');
BEGIN
    PERFORM set_config('lock_timeout', '1s', true);
    IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'tenure_v1_fence'::regclass AND attname = 'read_at') THEN
        -- While read_at equals token, the last writer's token is read_written.
        ALTER TABLE tenure_v1_fence ADD read_at bigint, ADD read_written bigint;
    END IF;
    IF NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'tenure_v1_lease'::regclass AND attname = 'readers') THEN
        -- It counts only while the lease is unexpired and its nonce is 'tenure:1:readers'.
        ALTER TABLE tenure_v1_lease ADD readers text;
    END IF;
    PERFORM set_config('lock_timeout', before, true);
END
$$;
