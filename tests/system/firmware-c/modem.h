/* The kit's host on the board's modem, which also carries the test's commands. */
#pragma once

#include <tenure_lock.h>

#include "board.h"

extern const tenure_lock_host modem_host;

/* The last ACQUIRE or RELEASE from the test. */
extern frame command;

/* Waits until `command` is a new ACQUIRE. */
void await_acquire(void);
