-- What Tenure keeps in a database of MariaDB or MySQL. Safe to run again, and by many at once.
-- The number in a table's name is the version of its layout; two versions can stand side by side.

-- The lease table; times are UTC. A row keeps the token, so delete it only with `tenure store prune`.
CREATE TABLE IF NOT EXISTS tenure_v1_lease (
    key_hash BINARY(32) NOT NULL PRIMARY KEY,
    name VARBINARY(4096) NOT NULL,
    token BIGINT NOT NULL CHECK (token > 0),
    nonce BINARY(16) NULL,
    expires_at DATETIME(6) NOT NULL
) ENGINE = InnoDB COMMENT = 'Tenure: who holds which lease until when (UTC); key_hash is the SHA-256 of the name';

-- The tokens of GET_LOCK locks.
CREATE TABLE IF NOT EXISTS tenure_v1_counter (
    key_hash BINARY(32) NOT NULL PRIMARY KEY,
    name VARBINARY(4096) NOT NULL,
    token BIGINT NOT NULL CHECK (token > 0),
    connection_id BIGINT NOT NULL
) ENGINE = InnoDB COMMENT = 'Tenure: the last token of each GET_LOCK lock, and the connection that got it';

-- What the leader of each election shows, by the kind of its lock ("lease", "get_lock"). It belongs to the
-- token, and is worth nothing once the lock has another or none.
CREATE TABLE IF NOT EXISTS tenure_v1_leader (
    key_hash BINARY(32) NOT NULL,
    kind VARBINARY(8) NOT NULL,
    name VARBINARY(4096) NOT NULL,
    token BIGINT NOT NULL CHECK (token > 0),
    nonce BINARY(16) NOT NULL,
    edition BIGINT NOT NULL,
    value LONGBLOB NOT NULL,
    PRIMARY KEY (key_hash, kind)
) ENGINE = InnoDB COMMENT = 'Tenure: what the leader of each election shows; key_hash is the SHA-256 of its name';

-- The highest token that each fenced resource has seen.
CREATE TABLE IF NOT EXISTS tenure_v1_fence (
    key_hash BINARY(32) NOT NULL PRIMARY KEY,
    name VARBINARY(4096) NOT NULL,
    token BIGINT NOT NULL CHECK (token > 0)
) ENGINE = InnoDB COMMENT = 'Tenure: the highest token seen by each fenced resource; key_hash is the SHA-256 of its name';
