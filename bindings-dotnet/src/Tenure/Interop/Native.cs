using System.Runtime.InteropServices;

[assembly: System.Runtime.CompilerServices.DisableRuntimeMarshalling]

namespace Tenure.Interop;

/// <summary>The functions of tenure_client.h.</summary>
internal static partial class Native
{
    private const string Name = "tenure_client";

    [LibraryImport(Name)]
    internal static partial uint tenure_client_abi_version();

    [LibraryImport(Name)]
    internal static partial nint tenure_client_error_message();

    [LibraryImport(Name)]
    internal static partial nint tenure_client_error_code();

    [LibraryImport(Name)]
    internal static partial Status tenure_client_finish_releases();

    [LibraryImport(Name)]
    internal static partial Status tenure_client_set_logger(nint logger, nint data, uint level);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial Status tenure_client_connect(string url, out StoreHandle store);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_close(nint store);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial Status tenure_client_init_store(string url);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial Status tenure_client_schema(string url, out nint sql);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_get_guarantees(StoreHandle store, out NativeGuarantees guarantees);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_canceller_new(out CancellerHandle canceller);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_cancel(CancellerHandle canceller);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_canceller_close(nint canceller);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_acquire_async(
        StoreHandle store, NativeMember[] members, nuint count, NativeSchedule[]? schedule,
        in NativeOptions options, long timeoutMs, nint completion, nint data);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_get_holding(LeaseHandle lease, nuint index, out NativeHolding holding);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_get_period(LeaseHandle lease, out long start, out long end);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_end_job(LeaseHandle lease);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_stop_job(LeaseHandle lease);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_confirm(ulong[] leases, nuint count, out nuint lost);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_slot_name(
        byte[] name, nuint nameLength, uint slot, out nint slotName, out nuint slotNameLength);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_held(LeaseHandle lease, out long remainingMs);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_wait_stopping(LeaseHandle lease, long timeoutMs);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_wait_stopping_async(LeaseHandle lease, nint completion, nint data);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_wait_lost_async(LeaseHandle lease, nint completion, nint data);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_release_async(LeaseHandle lease, nint completion, nint data);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_done_async(LeaseHandle lease, nint completion, nint data);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_begin_release(nint lease);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_install_fence(LeaseHandle lease);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_check_fence(LeaseHandle lease);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_fence_admit(StoreHandle store, byte[] name, nuint nameLength, long token);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_fence_install_read(
        StoreHandle store, byte[] name, nuint nameLength, long readToken);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_fence_admit_read(
        StoreHandle store, byte[] name, nuint nameLength, long readToken);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_campaign_async(
        StoreHandle store, byte[] name, nuint nameLength, byte[] value, nuint valueLength,
        in NativeOptions options, long timeoutMs, nint completion, nint data);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_proclaim(LeaseHandle lease, byte[] value, nuint valueLength);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_get_leader(
        StoreHandle store, byte[] name, nuint nameLength, out NativeLeader leader);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_observe(
        StoreHandle store, byte[] name, nuint nameLength, out ObserverHandle observer);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_observer_next_async(
        ObserverHandle observer, nint canceller, nint completion, nint data);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_observer_close(nint observer);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_detach(LeaseHandle lease, out nint ticket);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial Status tenure_client_extend_ticket(
        StoreHandle store, string ticket, ulong ttlMs, out long remainingMs);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial Status tenure_client_release_ticket(StoreHandle store, string ticket);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial Status tenure_client_ticket_token(string ticket, out long token);

    [LibraryImport(Name, StringMarshalling = StringMarshalling.Utf8)]
    internal static partial Status tenure_client_ticket_name(string ticket, out nint name, out nuint nameLength);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_get_last_attempt(
        StoreHandle store, byte[] name, nuint nameLength, out NativeAttempt attempt);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_get_status(
        StoreHandle store, byte[] name, nuint nameLength, out NativeReport report);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_list(
        StoreHandle store, byte[] prefix, nuint prefixLength, byte[]? cursor, nuint cursorLength, out NativeReport report);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_report_close(NativeReport report);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_break_lock(
        StoreHandle store, byte[] name, nuint nameLength, long token, out uint freed);

    // These three are in no installed header, and an older library lacks them.
    [LibraryImport(Name)]
    internal static partial Status tenure_client_fenced_new(in NativeFencedRequest request, out ulong fenced);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_fenced_step(ulong fenced, in NativeFencedAnswer answer, out NativeFencedAction action);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_fenced_free(ulong fenced);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_transaction_lock_new(in NativeLockRequest request, out ulong call);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_transaction_lock_step(ulong call, in NativeLockAnswer answer, out NativeLockAction action);

    [LibraryImport(Name)]
    internal static partial Status tenure_client_transaction_lock_free(ulong call);
}
