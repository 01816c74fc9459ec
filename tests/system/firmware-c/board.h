/* The board: a clock, and a modem on the UART. The test plays the modem (xtask/src/c/firmware/modem.rs). */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The kinds of frame. The first three travel both ways, and their number is that of a socket. */
enum { OPEN = 'O', DATA = 'D', CLOSE = 'C', LOG = 'L', REPORT = 'P', ACQUIRE = 'A', RELEASE = 'R' };

/* The header of a frame, which `length` bytes follow. */
typedef struct {
    uint32_t kind, number, length;
} frame;

/* The time in microseconds. */
uint64_t now(void);

void send_frame(uint32_t kind, uint32_t number, const void *bytes, size_t length);

/* Waits for a frame of up to 256 bytes. Returns false if none has begun at `until`. */
bool receive_frame(frame *header, uint8_t *bytes, uint64_t until);

/* A report's frame has no room for a token, so that takes two: its high half, and then its low half. */
void report(const char *text, uint32_t number);
void report_token(const char *text, uint64_t token);

/* The bytes of stack that the caller and its callers use. */
uint32_t current_stack(void);

/* The most bytes of stack that have been in use since the reset. */
uint32_t deepest_stack(void);
