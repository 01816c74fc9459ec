-- Accepts the writes of this transaction by the holder of this token, or throws 50017. The row stays
-- locked until the transaction ends, so that no newer holder can be installed in between.
CREATE OR ALTER PROCEDURE dbo.tenure_admit @resource nvarchar(4000), @token bigint
AS
BEGIN
    SET NOCOUNT ON;
    -- With IMPLICIT_TRANSACTIONS (JDBC and ODBC without autocommit) the INSERT of dbo.tenure_install
    -- begins the caller's transaction.
    IF @@TRANCOUNT = 0 AND (@@OPTIONS & 2) = 0
        THROW 50018, N'dbo.tenure_admit must run in the transaction of the write: turn autocommit off, or begin a transaction.', 1;
    EXEC dbo.tenure_install @resource = @resource, @token = @token;
END;
