SELECT CASE
    WHEN CONNECTION_ID() <> ? OR IS_USED_LOCK(?) = CONNECTION_ID() THEN -1
    WHEN IS_USED_LOCK(CONCAT('tenure:session:', IFNULL(IS_USED_LOCK(?), 0))) IS NOT NULL
        AND IS_FREE_LOCK(CONCAT('tenure:session:', IFNULL(IS_USED_LOCK(?), 0), ':',
            LEFT(SHA2(DATABASE(), 256), 24)))
        AND IS_USED_LOCK(?) <>
            IFNULL((SELECT connection_id FROM tenure_v1_counter WHERE key_hash = ?), 0) THEN -2
    ELSE GET_LOCK(?, 0) END,
    CONNECTION_ID(), (SELECT token FROM tenure_v1_counter WHERE key_hash = ?)
