SELECT
    set_config('tenure.xact_key', CAST(ARRAY[{key}] AS text), true) AS wanted,
    set_config('tenure.xact_wait', CAST({limit} AS text), true) AS wait,
    CASE
        WHEN current_setting('statement_timeout') = '0' THEN ''
        WHEN set_config('tenure.xact_statement_timeout', current_setting('statement_timeout'), true) <> ''
            THEN set_config('statement_timeout', '0', true)
    END AS lifted
