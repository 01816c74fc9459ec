// Calls every function of the kit. It is only linked, and never run.
#include <tenure_lock.h>

static tenure_lock_options options;
static tenure_lock lock;

int main(void) {
    tenure_lock_init(&lock, &options);
    tenure_lock_acquire(&lock, 0, 0);
    tenure_lock_service(&lock, 0);
    tenure_lock_should_stop(&lock);
    tenure_lock_token(&lock);
    return tenure_lock_release(&lock, 0);
}
