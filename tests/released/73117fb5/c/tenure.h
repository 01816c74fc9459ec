tenure_result tenure_postgres_encode(const tenure_request *request, const char *lock, size_t lock_length, uint64_t timeout, tenure_statement *statement);
