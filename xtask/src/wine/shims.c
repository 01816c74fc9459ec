// The two functions that Windows 10 has and Wine 8 lacks. Only test programs are linked with this.
// It defines them and their import slots, so that the linker does not import them from a DLL.

// Keeps the headers from declaring the clock as an import.
#define QueryInterruptTimePrecise declared_by_the_system
#include <windows.h>
#undef QueryInterruptTimePrecise

#include <ntsecapi.h>

// Rust's standard library and `getrandom` call it.
BOOL WINAPI ProcessPrng(BYTE *bytes, SIZE_T length) {
    return RtlGenRandom(bytes, (ULONG)length);
}

// Tenure's clock, in units of 100 ns.
void WINAPI QueryInterruptTimePrecise(ULONGLONG *time) {
    LARGE_INTEGER ticks, per_second;
    QueryPerformanceCounter(&ticks);
    QueryPerformanceFrequency(&per_second);
    *time = ticks.QuadPart / per_second.QuadPart * 10000000 +
            ticks.QuadPart % per_second.QuadPart * 10000000 / per_second.QuadPart;
}

void *__imp_ProcessPrng = ProcessPrng;
void *__imp_QueryInterruptTimePrecise = QueryInterruptTimePrecise;
