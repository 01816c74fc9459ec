SELECT held.pid::bigint, last.token
    - ((last.token - (((mark.classid::bigint & 255) << 32) | mark.objid::bigint)) & 1099511627775),
    held.mode = 'ShareLock'
FROM pg_locks AS held
-- Some may be drawn while this is read.
CROSS JOIN (SELECT last_value + 1000000 AS token FROM tenure_v1_token) AS last
LEFT JOIN pg_locks AS mark ON mark.pid = held.pid AND mark.database = held.database AND mark.granted
    AND mark.locktype = 'advisory' AND mark.objsubid = 1
    AND mark.mode = 'ShareLock' AND (mark.classid, mark.objid) <> (held.classid, held.objid)
    AND (mark.classid::bigint >> 8) = (held.classid::bigint >> 8)
WHERE held.locktype = 'advisory' AND held.granted AND held.objsubid = 1
    AND held.database = (SELECT oid FROM pg_database WHERE datname = current_database())
    AND held.classid = ($1::bigint >> 32 & 4294967295)::oid
    AND held.objid = ($1::bigint & 4294967295)::oid
