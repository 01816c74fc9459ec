#include "board.h"

#include <string.h>

#define REGISTER(address) (*(volatile uint32_t *)(address))
#define UART_DATA REGISTER(0x4000c000)
#define UART_FLAGS REGISTER(0x4000c018)
#define UART_LINE REGISTER(0x4000c02c)
#define UART_INTERRUPTS REGISTER(0x4000c038)
#define SYSTICK_CONTROL REGISTER(0xe000e010)
#define SYSTICK_RELOAD REGISTER(0xe000e014)
#define NVIC_ENABLE REGISTER(0xe000e100)
#define NVIC_CLEAR_PENDING REGISTER(0xe000e280)
#define INTERRUPT_STATE REGISTER(0xe000ed04)

enum { RX_EMPTY = 1 << 4, TX_FULL = 1 << 5, ON_RX = 1 << 4, UART_IRQ = 1 << 5, CLEAR_SYSTICK = 1 << 25 };
enum { SYS_EXIT = 0x18, SYS_ELAPSED = 0x30 };
enum { PAINT = 0x5ac3a53c };

extern uint32_t stack_bottom[], stack_top[];
int main(void);

static void semihosting(uint32_t operation, void *argument)
{
    register uint32_t r0 __asm("r0") = operation;
    register void *r1 __asm("r1") = argument;
    __asm volatile("bkpt 0xab" : "+r"(r0) : "r"(r1) : "memory");
}

/* Reads the host's clock, because a count of interrupts runs slow when the host is busy. */
uint64_t now(void)
{
    uint64_t nanoseconds = 0;
    semihosting(SYS_ELAPSED, &nanoseconds);
    return nanoseconds / 1000;
}

/* Interrupts stay masked, and only end the WFI. */
static bool readable(uint64_t until)
{
    while (UART_FLAGS & RX_EMPTY) {
        if (now() >= until)
            return false;
        __asm volatile("wfi");
        NVIC_CLEAR_PENDING = UART_IRQ;
        INTERRUPT_STATE = CLEAR_SYSTICK;
    }
    return true;
}

static void read_uart(uint8_t *bytes, size_t length)
{
    while (length-- && readable(UINT64_MAX))
        *bytes++ = UART_DATA;
}

static void write_uart(const uint8_t *bytes, size_t length)
{
    while (length--) {
        while (UART_FLAGS & TX_FULL) {}
        UART_DATA = *bytes++;
    }
}

void send_frame(uint32_t kind, uint32_t number, const void *bytes, size_t length)
{
    frame header = {kind, number, length};
    write_uart((uint8_t *)&header, sizeof header);
    write_uart(bytes, length);
}

bool receive_frame(frame *header, uint8_t *bytes, uint64_t until)
{
    if (!readable(until))
        return false;
    read_uart((uint8_t *)header, sizeof *header);
    read_uart(bytes, header->length);
    return true;
}

void report(const char *text, uint32_t number)
{
    send_frame(REPORT, number, text, strlen(text));
}

void report_token(const char *text, uint64_t token)
{
    report(text, (uint32_t)(token >> 32));
    report(text, (uint32_t)token);
}

uint32_t current_stack(void)
{
    uint32_t *in_use;
    __asm volatile("mov %0, sp" : "=r"(in_use));
    return (uintptr_t)stack_top - (uintptr_t)in_use;
}

static void paint_stack(void)
{
    uintptr_t in_use = (uintptr_t)stack_top - current_stack();
    for (volatile uint32_t *word = stack_bottom; (uintptr_t)word < in_use; word++)
        *word = PAINT;
}

uint32_t deepest_stack(void)
{
    volatile uint32_t *lowest = stack_bottom;
    while (*lowest == PAINT)
        lowest++;
    return (uintptr_t)stack_top - (uintptr_t)lowest;
}

static void halt(void)
{
    semihosting(SYS_EXIT, NULL);
}

void reset(void)
{
    __asm volatile("cpsid i");
    paint_stack();
    UART_LINE = 0x70; /* 8 bits, with FIFOs */
    UART_INTERRUPTS = ON_RX;
    NVIC_ENABLE = UART_IRQ;
    SYSTICK_RELOAD = 250000; /* 20 ms */
    SYSTICK_CONTROL = 7;
    report("started", 0);
    report("exited", main());
    halt();
}

/* Reset, NMI and hard fault. */
__attribute__((section(".vectors"), used)) static void (*const vectors[])(void) = {reset, halt, halt};
