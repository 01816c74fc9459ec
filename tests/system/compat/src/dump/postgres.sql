SELECT 'column', table_name, column_name, data_type
    FROM information_schema.columns WHERE table_schema = 'public';
SELECT 'function', oid::regprocedure, prorettype::regtype
    FROM pg_proc WHERE pronamespace = 'public'::regnamespace;
SELECT 'lease', key, name, token, nonce, CASE WHEN expires_at > now() THEN 'live' ELSE 'expired' END
    FROM tenure_v1_lease;
SELECT 'readers', name, readers FROM tenure_v1_lease WHERE readers IS NOT NULL;
SELECT 'holder', key, kind, token, encode(info, 'escape') FROM tenure_v1_holder;
SELECT 'fence', key, name, token FROM tenure_v1_fence;
SELECT 'leader', key, kind, name, token, nonce, edition, value FROM tenure_v1_leader;
SELECT 'sequence', last_value, is_called FROM tenure_v1_token;
SELECT 'reserve', token FROM tenure_v1_reserve;
SELECT 'intact', one FROM tenure_v1_intact;
SELECT 'advisory', classid, objid, objsubid, mode FROM pg_locks WHERE locktype = 'advisory' AND granted;
