// Status, listing, breaking a lock, the schema and the logger.
//
//     admin URL
#include "check.h"

#define LISTED 1200

static tenure_client_store store;

static void a_status_describes_the_holders(void)
{
    tenure_client_report report;
    OK(tenure_client_get_status(store, "a\0b", 3, &report));
    REQUIRE(report.count == 1 && !report.cursor && report.locks->holder_count == 0);
    REQUIRE(report.locks->name_length == 3 && memcmp(report.locks->name, "a\0b", 4) == 0);
    OK(tenure_client_report_close(report));
    EXPECT(INVALID_HANDLE, tenure_client_report_close(report));
    EXPECT(INVALID_ARGUMENT, tenure_client_get_status(store, "", 0, &report));
    REQUIRE(report.id == 0);

    tenure_client_lease lease = take(store, "status", OPTIONS(.label = "backup", .ttl_ms = 600000));
    OK(tenure_client_get_status(store, BYTES("status"), &report));
    const tenure_client_lock_status *lock = report.locks;
    REQUIRE(lock->holder_count == 1 && !lock->shared && !lock->waiting_writer && !lock->warnings[0]);
    REQUIRE(lock->holders->token == token_of(lease) && lock->holders->remaining_ms <= 600000);
    REQUIRE(strcmp(lock->holders->label, "backup") == 0 && lock->holders->host[0]);
    REQUIRE(lock->holders->pid == (uint32_t)getpid() && llabs(lock->holders->since_ms / 1000 - time(NULL)) < 3600);
    OK(tenure_client_report_close(report));
    OK(tenure_client_release(lease));
}

static int has_a_waiting_writer(size_t readers)
{
    tenure_client_report report;
    OK(tenure_client_get_status(store, BYTES("shared"), &report));
    REQUIRE(report.locks->shared && report.locks->holder_count == readers && !report.locks->holders->host);
    int waits = report.locks->waiting_writer != NULL;
    OK(tenure_client_report_close(report));
    return waits;
}

static void *write_once(void *unused)
{
    OK(tenure_client_release(take(store, "shared", NULL)));
    return unused;
}

static void a_status_shows_readers_and_a_waiting_writer(void)
{
    tenure_client_lease readers[] = {take(store, "shared", OPTIONS(.shared = 1)), take(store, "shared", OPTIONS(.shared = 1))};
    REQUIRE(!has_a_waiting_writer(2));
    pthread_t writer = start(write_once, NULL);
    EVENTUALLY(has_a_waiting_writer(2));
    OK(tenure_client_release(readers[0]));
    OK(tenure_client_release(readers[1]));
    join(writer);
}

static void a_listing_has_every_held_lock_with_the_prefix(void)
{
    static tenure_client_lease leases[LISTED];
    static char seen[LISTED];
    tenure_client_lease other = take(store, "unlisted", NULL);
    tenure_client_report page = {0};
    int pages = 0;
    for (int i = 0; i < LISTED; i++) {
        char name[30];
        snprintf(name, sizeof name, "listed/%d", i);
        leases[i] = take(store, name, OPTIONS(.ttl_ms = 600000));
    }
    do {
        tenure_client_report previous = page;
        OK(tenure_client_list(store, BYTES("listed/"), previous.cursor, previous.cursor_length, &page));
        REQUIRE(pages++ == 0 || tenure_client_report_close(previous) == TENURE_CLIENT_OK);
        for (size_t i = 0; i < page.count; i++) {
            int index;
            REQUIRE(sscanf(page.locks[i].name, "listed/%d", &index) == 1);
            REQUIRE(page.locks[i].holders->token == token_of(leases[index]));
            seen[index] = 1;
        }
    } while (page.cursor);
    OK(tenure_client_report_close(page));
    REQUIRE(!memchr(seen, 0, LISTED) && pages > 1);
    for (int i = 0; i < LISTED; i++)
        OK(tenure_client_release(leases[i]));
    OK(tenure_client_release(other));
}

static void a_permit_is_broken_by_its_slot_and_token(void)
{
    tenure_client_lease permit = take(store, "pool", OPTIONS(.limit = 1, .ttl_ms = 600000));
    uint32_t freed;
    size_t length;
    size_t lost = 1;
    char *slot;
    OK(tenure_client_slot_name(BYTES("pool"), 0, &slot, &length));
    REQUIRE(strcmp(slot, "pool~slot~0") == 0 && length == strlen(slot));
    EXPECT(INVALID_ARGUMENT, tenure_client_break_lock(store, slot, length, 0, &freed));
    OK(tenure_client_break_lock(store, slot, length, token_of(permit) + 1, &freed));
    REQUIRE(!freed && is_busy(store, "pool", OPTIONS(.limit = 1)));
    OK(tenure_client_confirm(&permit, 1, &lost));
    OK(tenure_client_break_lock(store, slot, length, token_of(permit), &freed));
    EXPECT(LEASE_LOST, tenure_client_confirm(&permit, 1, &lost));
    REQUIRE(lost == 0);
    REQUIRE(freed && !is_busy(store, "pool", OPTIONS(.limit = 1)));
    EXPECT(LEASE_LOST, tenure_client_release(permit));
    free(slot);
}

static void the_schema_is_sql(void)
{
    char *sql;
    OK(tenure_client_schema("postgres", &sql));
    REQUIRE(strstr(sql, "tenure_admit"));
    free(sql);
    EXPECT(INVALID_ADDRESS, tenure_client_schema("nonsense://", &sql));
    REQUIRE(!sql);
}

typedef struct {
    atomic_int records, about_the_lock;
    uint32_t most_detailed;
} tally;

static void count(void *data, const tenure_client_log_record *record)
{
    tally *seen = data;
    sleep_ms(50);
    REQUIRE(record->message[0] && record->level >= TENURE_CLIENT_LOG_ERROR);
    if (record->level > seen->most_detailed)
        seen->most_detailed = record->level;
    for (size_t i = 0; i < record->field_count; i++)
        seen->about_the_lock += strcmp(record->fields[i].name, "lock") == 0 && strstr(record->fields[i].value, "logged");
    seen->records++;
}

static void count_once(void *data, const tenure_client_log_record *record)
{
    sleep_ms(200);
    OK(tenure_client_set_logger(NULL, NULL, 0));
    count(data, record);
}

static void lose_a_lease_with(const tenure_client_options *options)
{
    tenure_client_lease lease = take(store, "logged", options);
    EXPECT(LEASE_LOST, tenure_client_wait_lost(lease, LONG));
    EXPECT(LEASE_LOST, tenure_client_release(lease));
}

static void lose_a_lease(void)
{
    lose_a_lease_with(OPTIONS(.at_most_ms = 300));
}

static void a_logger_gets_its_levels_until_it_is_replaced(void)
{
    static tally warnings, all, once;
    EXPECT(INVALID_ARGUMENT, tenure_client_set_logger(count, &all, 5));
    OK(tenure_client_set_logger(count, &warnings, TENURE_CLIENT_LOG_WARNING));
    // A long grace, because a stall that outlasts it skips the warning.
    lose_a_lease_with(OPTIONS(.at_most_ms = 6000, .grace_ms = 5000));
    OK(tenure_client_set_logger(count, &all, TENURE_CLIENT_LOG_DEBUG));
    int before = warnings.records;
    REQUIRE(warnings.about_the_lock > 0 && warnings.most_detailed == TENURE_CLIENT_LOG_WARNING);
    lose_a_lease();
    OK(tenure_client_set_logger(count_once, &once, TENURE_CLIENT_LOG_DEBUG));
    REQUIRE(all.most_detailed > TENURE_CLIENT_LOG_WARNING && warnings.records == before);
    lose_a_lease();
    EVENTUALLY(once.records > 0);
    lose_a_lease();
    REQUIRE(once.records == 1);
}

static void the_level_of_a_logger_can_change(void)
{
    static tally seen;
    EXPECT(INVALID_ARGUMENT, tenure_client_set_log_level(0));
    OK(tenure_client_set_logger(count, &seen, TENURE_CLIENT_LOG_ERROR));
    OK(tenure_client_set_log_level(TENURE_CLIENT_LOG_DEBUG));
    OK(tenure_client_release(take(store, "logged", NULL)));
    OK(tenure_client_set_logger(NULL, NULL, 0));
    REQUIRE(seen.most_detailed == TENURE_CLIENT_LOG_DEBUG);
}

int main(int argc, char **argv)
{
    REQUIRE(argc == 2);
    OK(tenure_client_init_store(argv[1]));
    OK(tenure_client_connect(argv[1], &store));
    a_status_describes_the_holders();
    a_status_shows_readers_and_a_waiting_writer();
    a_listing_has_every_held_lock_with_the_prefix();
    a_permit_is_broken_by_its_slot_and_token();
    the_schema_is_sql();
    a_logger_gets_its_levels_until_it_is_replaced();
    the_level_of_a_logger_can_change();
    OK(tenure_client_close(store));
    return 0;
}
