SELECT CONNECTION_ID(),
    EXISTS (SELECT 1 FROM information_schema.USER_PRIVILEGES WHERE PRIVILEGE_TYPE = 'PROCESS'
        AND GRANTEE = CONCAT('''', REPLACE(CURRENT_USER(), '@', '''@'''), '''')),
    (SELECT BIT_OR(CASE TABLE_NAME WHEN 'tenure_v1_lease' THEN 1 WHEN 'tenure_v1_counter' THEN 2
            WHEN 'tenure_v1_fence' THEN 4 ELSE 8 END)
        FROM information_schema.TABLES
        WHERE TABLE_SCHEMA = DATABASE() AND ENGINE <> 'InnoDB' AND TABLE_NAME IN
            ('tenure_v1_lease', 'tenure_v1_counter', 'tenure_v1_fence', 'tenure_v1_leader'))
