/* No known input makes the library panic, so the test plants a panic in a copy of tenure_version(). */
#include <tenure.h>

#include "board.h"

static void on_panic(void)
{
    report("panicked", 0);
}

/* The number of the first frame is 0 for no hook, 1 for a hook, or 2 for one that is removed again. */
int main(void)
{
    frame input;
    receive_frame(&input, NULL, TENURE_NEVER);
    if (input.number >= 1)
        tenure_set_panic_hook(on_panic);
    if (input.number == 2)
        tenure_set_panic_hook(NULL);
    report("calling", 0);
    return tenure_version();
}
