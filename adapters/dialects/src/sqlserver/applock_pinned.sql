IF APPLOCK_MODE(N'public', CONCAT(N'tenure:session:', @p5), N'Session') <> N'Exclusive'
    THROW 50019, N'This is not the session that the client opened.', 1;
