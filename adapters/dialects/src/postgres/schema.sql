-- Tenure's tables and functions for PostgreSQL. Run this script in one transaction. It can be run
-- repeatedly and concurrently.
-- The number in a table's name is the version of its layout; two versions can stand side by side.

-- CREATE ... IF NOT EXISTS is not safe against itself: one at a time. The number is that of the name
-- "tenure_v1".
SELECT pg_advisory_xact_lock(-2792908902885590554);

-- Notes what exists already, so that deliberate grants on it stay as they are.
DO $$
BEGIN
    PERFORM set_config('tenure.existing', ARRAY(
        SELECT oid FROM pg_class WHERE left(relname, 10) = 'tenure_v1_')::text, false);
END
$$;

-- The lease table. A row keeps its name's last token, so remove rows only with `tenure store prune`.
-- That records a floor for tokens in the row whose key is all zeros. Half of each page is left free,
-- so that an update touches no index.
CREATE TABLE IF NOT EXISTS tenure_v1_lease (
    key bytea PRIMARY KEY CHECK (octet_length(key) = 32),
    name text NOT NULL,
    token bigint NOT NULL CHECK (token > 0),
    nonce bytea,
    expires_at timestamptz NOT NULL
) WITH (fillfactor = 50);
COMMENT ON TABLE tenure_v1_lease IS 'Tenure: who holds which lease until when; key is the SHA-256 of the name';

-- The tokens of advisory locks and of transactions. A crash may set a sequence back, to before numbers that
-- were told already. So they are reserved in a table that is durable, ten thousand at a time, and few of them wait
-- for the disk.
--
-- Advisory locks belong to the whole database, and clients refuse them if it has two such sequences.
-- So none is added while another schema's is in use. Without rights on that schema, the size of its
-- tenure_v1_intact tells. A comment on that table's column marks one that was initialised for advisory
-- locks and is not in use yet.
DO $$
BEGIN
    IF NOT EXISTS (
        SELECT FROM pg_class AS counter JOIN pg_class AS intact USING (relnamespace)
        JOIN pg_namespace AS other ON other.oid = relnamespace
        WHERE counter.relname = 'tenure_v1_token' AND intact.relname = 'tenure_v1_intact'
            AND counter.relpersistence <> 't' AND other.nspname <> current_schema()
            AND CASE WHEN counter.relkind <> 'S' THEN false
                WHEN col_description(intact.oid, 1) IS NOT NULL THEN true
                WHEN has_sequence_privilege(counter.oid, 'SELECT')
                THEN pg_sequence_last_value(counter.oid) IS NOT NULL
                ELSE pg_relation_size(intact.oid) > 0 END
    ) THEN
        CREATE SEQUENCE IF NOT EXISTS tenure_v1_token;
        COMMENT ON SEQUENCE tenure_v1_token IS 'Tenure: the last token of any advisory lock';
    END IF;
END
$$;
CREATE TABLE IF NOT EXISTS tenure_v1_reserve (
    one boolean PRIMARY KEY DEFAULT true CHECK (one),
    token bigint NOT NULL
);
COMMENT ON TABLE tenure_v1_reserve IS 'Tenure: up to which token advisory locks may have been given them';
INSERT INTO tenure_v1_reserve (token) VALUES (0) ON CONFLICT DO NOTHING;

-- A crash empties this table, and a standby has none of it. What is left of a reserve is then never used.
CREATE UNLOGGED TABLE IF NOT EXISTS tenure_v1_intact (
    one boolean PRIMARY KEY DEFAULT true CHECK (one)
);
COMMENT ON TABLE tenure_v1_intact IS 'Tenure: there is a row while the sequence of tokens has not gone back';

-- A token for a session that cannot trust the sequence so far. The setting `tenure.reserved` says how far it can from
-- now on: a crash would end the session. Not to be rolled back by whoever uses the token.
CREATE OR REPLACE FUNCTION tenure_next_token() RETURNS bigint
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    reserve bigint;
    drawn bigint;
BEGIN
    SELECT token INTO STRICT reserve FROM tenure_v1_reserve FOR NO KEY UPDATE;
    drawn := nextval('tenure_v1_token');
    IF NOT EXISTS (SELECT FROM tenure_v1_intact) THEN
        IF drawn <= reserve THEN
            drawn := setval('tenure_v1_token', reserve + 1);
        END IF;
        INSERT INTO tenure_v1_intact DEFAULT VALUES;
    END IF;
    IF drawn > reserve THEN
        reserve := drawn + 9999;
        UPDATE tenure_v1_reserve SET token = reserve;
    END IF;
    PERFORM set_config('tenure.reserved', reserve::text, false);
    RETURN drawn;
END
$$;

-- The highest token that each fenced resource has seen.
CREATE TABLE IF NOT EXISTS tenure_v1_fence (
    key bytea PRIMARY KEY CHECK (octet_length(key) = 32),
    name text NOT NULL,
    token bigint NOT NULL CHECK (token > 0)
) WITH (fillfactor = 50);
COMMENT ON TABLE tenure_v1_fence IS 'Tenure: the highest token seen by each fenced resource; key is the SHA-256 of its name';

-- What the leader of each election shows, by the kind of its lock ("lease", "advisory"). It belongs to the
-- token, and is worth nothing once the lock has another or none.
CREATE TABLE IF NOT EXISTS tenure_v1_leader (
    key bytea CHECK (octet_length(key) = 32),
    kind text,
    name text NOT NULL,
    token bigint NOT NULL CHECK (token > 0),
    nonce bytea NOT NULL,
    edition bigint NOT NULL,
    value bytea NOT NULL,
    PRIMARY KEY (key, kind)
);
COMMENT ON TABLE tenure_v1_leader IS 'Tenure: what the leader of each election shows; key is the SHA-256 of its name';

-- What the holders of a lock ("lease", "advisory") say about themselves. A row counts only while the grant
-- with its token lasts.
CREATE TABLE IF NOT EXISTS tenure_v1_holder (
    key bytea,
    kind text,
    token bigint,
    info bytea NOT NULL,
    PRIMARY KEY (key, kind, token)
);

-- Supabase grants all rights on every new table and sequence to the roles as which its HTTP API serves visitors
-- (anon) and signed-in users (authenticated). This must follow the last CREATE TABLE.
DO $$
DECLARE
    existing CONSTANT oid[] := nullif(current_setting('tenure.existing', true), '');
    relation regclass;
    api_role name;
BEGIN
    FOR relation, api_role IN
        SELECT own.oid, rolname FROM pg_roles AS api, pg_class AS own JOIN pg_namespace ON pg_namespace.oid = relnamespace
        WHERE nspname = current_schema() AND left(relname, 10) = 'tenure_v1_' AND relkind IN ('r', 'S')
            AND rolname IN ('anon', 'authenticated') AND relowner <> api.oid
            -- Earlier releases left that grant to authenticated. It includes a right that no client needs,
            -- which tells it from a deliberate grant.
            AND (own.oid <> ALL (existing) OR rolname = 'authenticated' AND EXISTS (
                SELECT FROM aclexplode(relacl) WHERE grantee = api.oid AND privilege_type IN ('TRUNCATE', 'USAGE')))
    LOOP
        EXECUTE 'REVOKE ALL ON ' || relation || ' FROM ' || api_role;
    END LOOP;
    PERFORM set_config('tenure.existing', '', false);
END
$$;

-- Accepts a write of the holder of this token, or raises TN001. The row stays locked until the caller's
-- transaction ends, so that no newer holder can be installed between the check and the write.
CREATE OR REPLACE FUNCTION tenure_admit(resource text, token bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    written CONSTANT bytea := convert_to(resource, 'UTF8');
    highest bigint;
BEGIN
    IF NOT has_any_column_privilege('tenure_v1_fence', 'UPDATE') THEN
        RAISE 'permission denied: run GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence TO %', quote_ident(current_user)
            USING ERRCODE = 'insufficient_privilege';
    END IF;
    INSERT INTO tenure_v1_fence AS fence (key, name, token)
    VALUES (sha256(written), encode(written, 'escape'), tenure_admit.token)
    ON CONFLICT (key) DO UPDATE SET token = excluded.token WHERE fence.token <= excluded.token
    RETURNING fence.token INTO highest;
    IF highest IS NULL THEN
        SELECT fence.token INTO highest FROM tenure_v1_fence AS fence
        WHERE fence.key = sha256(written);
        RAISE EXCEPTION 'stale token %: % is installed', tenure_admit.token, highest
            USING ERRCODE = 'TN001', HINT = 'Roll back. Either a newer holder has the lock, or its store '
                || 'lost data and its tokens went back: in that case, raise its token counter.';
    END IF;
END
$$;

-- Raises the bar to this token, so that no lower one is admitted from now on.
CREATE OR REPLACE FUNCTION tenure_install(resource text, token bigint) RETURNS void
LANGUAGE sql SET search_path FROM CURRENT AS $$ SELECT tenure_admit($1, $2) $$;
