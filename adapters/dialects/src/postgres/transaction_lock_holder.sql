DO $$
DECLARE
    sought CONSTANT bigint[] := current_setting('tenure.xact_sought');
    holders integer[];
    holder text;
    details text;
BEGIN
    -- An error that is not caught would abort the caller's transaction.
    BEGIN
        -- A shared holder counts for a shared request too, which then waits behind an exclusive one.
        SELECT array_agg(DISTINCT pid) INTO holders FROM pg_locks
        WHERE locktype = 'advisory' AND granted AND pid IS DISTINCT FROM pg_backend_pid()
            AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
            AND classid = CAST(sought[1] AS oid) AND objid = CAST(sought[2] AS oid)
            AND objsubid = sought[3];
        holder := CASE
            WHEN holders IS NULL THEN 'none at the moment'
            WHEN holders[1] IS NULL THEN 'a prepared transaction'
            ELSE 'backend ' || holders[1]
        END;
    EXCEPTION WHEN OTHERS THEN
        holder := 'unknown, because reading pg_locks failed with SQLSTATE ' || SQLSTATE;
    END;

    -- A transaction keeps its first view of the activity. Most of another role's columns are NULL.
    BEGIN
        PERFORM pg_stat_clear_snapshot();
        SELECT concat_ws(
            ', ',
            'backend ' || pid,
            'application ' || CAST(to_json(nullif(application_name, '')) AS text),
            'client ' || host(client_addr),
            state,
            'transaction open for ' || floor(extract(epoch FROM clock_timestamp() - xact_start)) || ' s'
        ) INTO details
        FROM pg_stat_activity WHERE pid = ANY (holders) ORDER BY xact_start, pid LIMIT 1;
        PERFORM pg_stat_clear_snapshot();
    EXCEPTION WHEN OTHERS THEN
        NULL;
    END;

    holder := coalesce(details, holder);
    IF cardinality(holders) > 1 THEN
        holder := holder || ', and ' || (cardinality(holders) - 1) || ' more';
    END IF;
    PERFORM set_config('tenure.xact_holder', holder, true);
END
$$
