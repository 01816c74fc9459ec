-- What Tenure keeps in a database of MariaDB or MySQL. Safe to run again, and by many at once.
-- The number in a table's name is the version of its layout; two versions can stand side by side.

-- On MySQL, CREATE TABLE IF NOT EXISTS can deadlock with another client's ALTER TABLE, so one client
-- runs this script at a time in each database.
DO 0 /*!50700 + GET_LOCK(CONCAT('tenure:', SHA2(DATABASE(), 224)), 4) */;

-- The lease table; times are UTC. A row keeps the token, so delete it only with `tenure store prune`.
-- The column readers counts only while the lease is unexpired and its nonce is tenure:1:readers.
CREATE TABLE IF NOT EXISTS tenure_v1_lease (
    key_hash BINARY(32) NOT NULL PRIMARY KEY,
    name VARBINARY(4096) NOT NULL,
    token BIGINT NOT NULL CHECK (token > 0),
    nonce BINARY(16) NULL,
    expires_at DATETIME(6) NOT NULL,
    readers BLOB NULL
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

-- The highest token that each fenced resource has seen. While read_at equals token, the token of the
-- last writer is read_written.
CREATE TABLE IF NOT EXISTS tenure_v1_fence (
    key_hash BINARY(32) NOT NULL PRIMARY KEY,
    name VARBINARY(4096) NOT NULL,
    token BIGINT NOT NULL CHECK (token > 0),
    read_at BIGINT NULL,
    read_written BIGINT NULL
) ENGINE = InnoDB COMMENT = 'Tenure: the highest token seen by each fenced resource; key_hash is the SHA-256 of its name';

-- What the holders of a lock ("lease", "get_lock") say about themselves. A row counts only while the grant
-- with its token lasts.
CREATE TABLE IF NOT EXISTS tenure_v1_holder (
    key_hash BINARY(32) NOT NULL,
    kind VARBINARY(8) NOT NULL,
    token BIGINT NOT NULL,
    info VARBINARY(2048) NOT NULL,
    PRIMARY KEY (key_hash, kind, token)
) ENGINE = InnoDB COMMENT = 'Tenure: the host, process and label of holders; key_hash is the SHA-256 of the name';

-- Adds the columns that the tables of an earlier release lack. MySQL has no ADD IF NOT EXISTS, so there
-- one client does it at a time, under the lock that earlier releases take too.
SET @tenure_add = IF(VERSION() LIKE '%MariaDB%', 'ADD IF NOT EXISTS', 'ADD');
DO 0 /*!50700 + GET_LOCK('tenure:schema', 4) */;
SET @tenure_upgrade = IF(EXISTS (SELECT 1 FROM information_schema.COLUMNS
        WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'tenure_v1_fence' AND COLUMN_NAME = 'read_at'),
    'DO 0', CONCAT('ALTER TABLE tenure_v1_fence ', @tenure_add, ' read_at BIGINT NULL, ',
        @tenure_add, ' read_written BIGINT NULL'));
PREPARE tenure_upgrade FROM @tenure_upgrade;
EXECUTE tenure_upgrade;
SET @tenure_upgrade = IF(EXISTS (SELECT 1 FROM information_schema.COLUMNS
        WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'tenure_v1_lease' AND COLUMN_NAME = 'readers'),
    'DO 0', CONCAT('ALTER TABLE tenure_v1_lease ', @tenure_add, ' readers BLOB NULL'));
PREPARE tenure_upgrade FROM @tenure_upgrade;
EXECUTE tenure_upgrade;
DEALLOCATE PREPARE tenure_upgrade;
DO 0 /*!50700 + RELEASE_LOCK('tenure:schema') */;
DO 0 /*!50700 + RELEASE_LOCK(CONCAT('tenure:', SHA2(DATABASE(), 224))) */;
