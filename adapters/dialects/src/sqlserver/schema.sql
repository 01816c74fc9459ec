-- What Tenure keeps in a database of SQL Server. Safe to run again, and by many at once.
-- The number in a table's name is the version of its layout; two versions can stand side by side.

-- One at a time, until this connection ends.
DECLARE @result int;
EXEC @result = sys.sp_getapplock @Resource = N'tenure:schema', @LockMode = 'Exclusive',
    @LockOwner = 'Session', @LockTimeout = 3000;
IF @result < 0 THROW 50018, N'Somebody else creates the tables of Tenure right now. Try again.', 1;

-- The lease table; times are UTC. A row keeps the token, so delete it only with `tenure store prune`.
IF OBJECT_ID(N'dbo.tenure_v1_lease', N'U') IS NULL
    CREATE TABLE dbo.tenure_v1_lease (
        key_hash binary(32) NOT NULL PRIMARY KEY, -- the SHA-256 of the name
        name varbinary(4096) NOT NULL,
        token bigint NOT NULL CHECK (token > 0),
        nonce binary(16) NULL,
        expires_at datetime2 NOT NULL
    );

-- The tokens of application locks, and the attempt that got the last one.
IF OBJECT_ID(N'dbo.tenure_v1_counter', N'U') IS NULL
    CREATE TABLE dbo.tenure_v1_counter (
        key_hash binary(32) NOT NULL PRIMARY KEY,
        name varbinary(4096) NOT NULL,
        token bigint NOT NULL CHECK (token > 0),
        nonce binary(16) NULL
    );

-- What the leader of each election shows. It belongs to the token, and is worth nothing once the lease has
-- another or nobody.
IF OBJECT_ID(N'dbo.tenure_v1_leader', N'U') IS NULL
    CREATE TABLE dbo.tenure_v1_leader (
        key_hash binary(32) NOT NULL PRIMARY KEY,
        name varbinary(4096) NOT NULL,
        token bigint NOT NULL CHECK (token > 0),
        nonce binary(16) NOT NULL,
        edition bigint NOT NULL,
        value varbinary(max) NOT NULL
    );

-- The highest token that each fenced resource has seen.
IF OBJECT_ID(N'dbo.tenure_v1_fence', N'U') IS NULL
    CREATE TABLE dbo.tenure_v1_fence (
        key_hash binary(32) NOT NULL PRIMARY KEY,
        name varbinary(4096) NOT NULL,
        token bigint NOT NULL CHECK (token > 0)
    );

-- For readers. While read_at equals token, the last writer's token is read_written.
IF COL_LENGTH(N'dbo.tenure_v1_fence', N'read_at') IS NULL
    ALTER TABLE dbo.tenure_v1_fence ADD read_at bigint NULL, read_written bigint NULL;

-- What the holders of a lock ("lease", "applock") say about themselves. A row counts only while the grant
-- with its token lasts.
IF OBJECT_ID(N'dbo.tenure_v1_holder', N'U') IS NULL
    CREATE TABLE dbo.tenure_v1_holder (
        key_hash binary(32) NOT NULL,
        kind varchar(8) NOT NULL,
        token bigint NOT NULL,
        info varbinary(2048) NOT NULL,
        PRIMARY KEY (key_hash, kind, token)
    );
