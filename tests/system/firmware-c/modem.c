#include "modem.h"

#include <string.h>

enum { FAILED = -1, NOT_YET = 0, CONNECTED = 1 };

frame command;

/* The board has no random number generator, so each ACQUIRE brings the entropy. */
static uint8_t entropy[16];

static enum { UNUSED, OPENING, OPENED, ENDED } state;
static uint32_t socket_number;

static uint8_t data[256];
static size_t data_length, data_read;

/* Handles one frame, if it comes in time. The data of the previous one must have been read. */
static void read_frame(uint32_t timeout_ms)
{
    frame input;
    if (!receive_frame(&input, data, now() + timeout_ms * 1000))
        return;

    if (input.kind == ACQUIRE || input.kind == RELEASE) {
        command = input;
        memcpy(entropy, data, sizeof entropy);
    } else if (state == UNUSED || input.number != socket_number) {
        /* It belongs to an earlier socket. */
    } else if (input.kind == DATA) {
        data_length = input.length;
        data_read = 0;
    } else {
        state = input.kind == OPEN ? OPENED : ENDED;
    }
}

void await_acquire(void)
{
    command.kind = 0;
    while (command.kind != ACQUIRE)
        read_frame(1000);
}

static int modem_connect(void *context, uint32_t timeout_ms)
{
    (void)context;
    if (state == UNUSED) {
        state = OPENING;
        send_frame(OPEN, ++socket_number, NULL, 0);
    }

    read_frame(timeout_ms);
    if (state == OPENING)
        return NOT_YET;
    return state == OPENED ? CONNECTED : FAILED;
}

static int modem_send(void *context, const uint8_t *bytes, size_t length, uint32_t timeout_ms)
{
    (void)context;
    (void)timeout_ms;
    send_frame(DATA, 0, bytes, length);
    return length;
}

static int modem_receive(void *context, uint8_t *buffer, size_t capacity, uint32_t timeout_ms)
{
    (void)context;
    if (data_read == data_length)
        read_frame(timeout_ms);
    if (state == ENDED)
        return FAILED;

    size_t unread = data_length - data_read;
    size_t count = unread < capacity ? unread : capacity;
    memcpy(buffer, data + data_read, count);
    data_read += count;
    return count;
}

static void modem_close(void *context)
{
    (void)context;
    send_frame(CLOSE, 0, NULL, 0);
    state = UNUSED;
    data_read = data_length;
}

static uint64_t board_now(void *context)
{
    (void)context;
    return now();
}

static bool copy_entropy(void *context, uint8_t *bytes, size_t length)
{
    (void)context;
    if (length > sizeof entropy)
        return false;
    memcpy(bytes, entropy, length);
    return true;
}

static void modem_log(void *context, const char *message)
{
    (void)context;
    send_frame(LOG, 0, message, strlen(message));
}

const tenure_lock_host modem_host = {
    .connect = modem_connect,
    .send = modem_send,
    .receive = modem_receive,
    .close = modem_close,
    .now_us = board_now,
    .random = copy_entropy,
    .log = modem_log,
};
