-- Executes one request on the reader list of a lease: 'acquire' or 'renew' with a TTL in microseconds,
-- 'release', or 'break' with a token. It locks the row, so concurrent readers queue and never collide. It
-- uses the caller's search path, which leads to the table of the caller's exclusive locks.
CREATE OR REPLACE FUNCTION tenure_v1_share(
    request text, lock_key bytea, lock_name bytea, reader bytea, amount bigint, patience bigint
) RETURNS TABLE (done bigint, granted bigint, remaining bigint)
LANGUAGE plpgsql AS $$
DECLARE
    marker CONSTANT bytea := 'tenure:1:readers';
    floor_key CONSTANT bytea := decode(repeat('00', 32), 'hex');
    id CONSTANT text := encode(reader, 'hex');
    created boolean;
    held record;
    list record;
    entry text := '';
    clock bigint;
    expiry bigint;
BEGIN
    PERFORM set_config('lock_timeout', patience::text, true);
    IF request = 'acquire' THEN
        -- Waiting for a writer locks and writes nothing.
        RETURN QUERY SELECT 0::bigint, token, ceil(extract(epoch FROM expires_at - clock_timestamp()) * 1000000)::bigint
        FROM tenure_v1_lease WHERE key = lock_key AND nonce <> marker AND expires_at > clock_timestamp();
        IF FOUND THEN
            RETURN;
        END IF;
        -- Above read committed, this fails with 40001 if pruning has raised the floor since the snapshot.
        INSERT INTO tenure_v1_lease (key, name, token, expires_at) SELECT floor_key, 'tenure:floor', 1, '-infinity'
        WHERE current_setting('transaction_isolation') <> 'read committed' ON CONFLICT DO NOTHING;
        -- This locks an existing row, so that it cannot be pruned.
        INSERT INTO tenure_v1_lease (key, name, token, expires_at) VALUES (lock_key, encode(lock_name, 'escape'),
            coalesce((SELECT token FROM tenure_v1_lease WHERE key = floor_key), 1), '-infinity')
        ON CONFLICT (key) DO UPDATE SET nonce = NULL WHERE false;
        created := FOUND;
    END IF;
    SELECT token, nonce, expires_at, readers INTO held FROM tenure_v1_lease WHERE key = lock_key FOR NO KEY UPDATE;
    IF NOT FOUND OR held.expires_at <= clock_timestamp() THEN
        held.readers := NULL;
    ELSIF (held.nonce = marker AND held.readers ~ '^shared:1( [0-9a-f]{32}:[1-9][0-9]*:[1-9][0-9]*)*$') IS NOT TRUE THEN
        RETURN;
    END IF;
    clock := extract(epoch FROM clock_timestamp()) * 1000000;
    SELECT coalesce(string_agg(word, '' ORDER BY place), '') AS kept, count(*) AS size, min(ends) AS earliest,
        max(ends) FILTER (WHERE NOT named) AS others, max(word) FILTER (WHERE named) AS own,
        max(token) FILTER (WHERE named) AS token, max(ends) FILTER (WHERE named) AS ends
    INTO list FROM (
        SELECT ' ' || part AS word, place, split_part(part, ':', 2)::bigint AS token, split_part(part, ':', 3)::bigint AS ends,
            CASE request WHEN 'break' THEN split_part(part, ':', 2) = amount::text ELSE left(part, 32) = id END AS named
        FROM unnest(string_to_array(substr(held.readers, 10), ' ')) WITH ORDINALITY AS parts (part, place)
    ) AS entries WHERE ends > clock;
    done := 1;
    granted := list.token;
    remaining := list.ends - clock;
    IF request <> 'acquire' THEN
        IF list.own IS NULL THEN
            RETURN;
        ELSIF request = 'renew' THEN
            expiry := GREATEST(list.ends, clock + amount);
            entry := concat(' ', id, ':', granted, ':', expiry);
        END IF;
        list.kept := replace(list.kept, list.own, entry);
    ELSIF list.own IS NOT NULL THEN
        RETURN NEXT;
        RETURN;
    ELSIF list.size >= 128 THEN
        RETURN QUERY SELECT 0::bigint, held.token, list.earliest - clock;
        RETURN;
    ELSE
        granted := GREATEST(held.token + (NOT created)::integer, clock);
        expiry := clock + amount;
        list.kept := concat(list.kept, ' ', id, ':', granted, ':', expiry);
    END IF;
    expiry := GREATEST(expiry, list.others);
    UPDATE tenure_v1_lease SET token = GREATEST(token, granted), readers = 'shared:1' || list.kept,
        nonce = CASE WHEN expiry IS NOT NULL THEN marker END,
        expires_at = coalesce(timestamptz 'epoch' + expiry * interval '1 microsecond', '-infinity')
    WHERE key = lock_key;
    IF expiry IS NULL OR (list.size >= 128 AND entry = '') THEN
        -- It notifies if a waiter has marked the lock with an advisory lock, or has reserved it.
        PERFORM CASE WHEN
            NOT pg_try_advisory_xact_lock(1413828181,
                ('x' || encode(sha256(decode(split_part(lease.name, '~', 1), 'escape')), 'hex'))::bit(10)::integer)
            OR EXISTS (
                SELECT FROM tenure_v1_lease WHERE key = set_byte(lease.key, 31, get_byte(lease.key, 31) # 1)
                    AND substr(nonce, 17) > timestamptz_send(statement_timestamp()))
        THEN pg_notify('tenure_v1', encode(lock_key, 'hex'))::text END
        FROM tenure_v1_lease AS lease WHERE key = lock_key;
    END IF;
    RETURN NEXT;
END
$$;

-- Raises TN001 if the fence has seen a writer after this reader. It changes and locks nothing, so call it in
-- the same snapshot as the reads, or after them.
CREATE OR REPLACE FUNCTION tenure_admit_read(resource text, token bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
DECLARE
    writer bigint;
BEGIN
    IF NOT has_any_column_privilege('tenure_v1_fence', 'SELECT') THEN
        RAISE 'permission denied: run GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence TO %', quote_ident(current_user)
            USING ERRCODE = 'insufficient_privilege';
    END IF;
    SELECT CASE WHEN read_at = fence.token THEN read_written ELSE fence.token END INTO writer
    FROM tenure_v1_fence AS fence WHERE key = sha256(convert_to(resource, 'UTF8'));
    IF resource IS NULL OR token IS NULL THEN
        RAISE null_value_not_allowed;
    ELSIF token < writer THEN
        RAISE EXCEPTION 'stale token %: % is installed', token, writer USING ERRCODE = 'TN001';
    END IF;
END
$$;

-- Installs a reader's token, so that earlier writers are refused, or raises TN001. Commit it before the
-- first read.
CREATE OR REPLACE FUNCTION tenure_install_read(resource text, token bigint) RETURNS void
LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    IF NOT has_any_column_privilege('tenure_v1_fence', 'UPDATE') THEN
        RAISE 'permission denied: run GRANT SELECT, INSERT, UPDATE ON tenure_v1_fence TO %', quote_ident(current_user)
            USING ERRCODE = 'insufficient_privilege';
    END IF;
    INSERT INTO tenure_v1_fence AS fence (key, name, token, read_at)
    VALUES (sha256(convert_to($1, 'UTF8')), encode(convert_to($1, 'UTF8'), 'escape'), $2, $2)
    ON CONFLICT (key) DO UPDATE SET
        read_written = CASE WHEN fence.read_at = fence.token THEN fence.read_written ELSE fence.token END,
        read_at = GREATEST(fence.token, $2), token = GREATEST(fence.token, $2);
    PERFORM tenure_admit_read($1, $2);
END
$$;
