// The structs of tenure_client.h. A Size covers the reserved fields, which stay zero.
using System.Runtime.InteropServices;

namespace Tenure.Interop;

[StructLayout(LayoutKind.Sequential)]
internal struct NativeGuarantees
{
    public uint Fencing, Tenancy, Failover, Fairness, Shared, Fences, Elections;
    public nint Warnings;
}

[StructLayout(LayoutKind.Sequential, Size = 144)]
internal struct NativeOptions
{
    public ulong TtlMs, GraceMs, AtMostMs, AttemptTimeoutMs;
    public nint Canceller, Label;
    public uint Shared, Limit, SlotsOnly, RequireFencing, RequireTenancy, RequireFailover, RequireFairness;
    public uint DriftPpm, Anonymous;
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeMember
{
    public nint Name;
    public nuint NameLength;
    public uint Shared, Limit, SlotsOnly;
}

[StructLayout(LayoutKind.Sequential, Size = 80)]
internal struct NativeSchedule
{
    public ulong OncePerMs, OffsetMs, AtLeastMs;
    public long Start, End, Due;
    public uint NoRetry;
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeHolding
{
    public long Token, ReadToken, Slot;
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeLeader
{
    public long Token;
    public nint Value;
    public nuint ValueLength;
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeResult
{
    public Status Status;
    public nint Message, Code, Lease;
    public NativeLeader Leader;
}

[StructLayout(LayoutKind.Sequential)]
internal unsafe struct NativeAttempt
{
    public long Token, StartedMs, EndedMs;
    public nint State;
    public uint Pid;
    public fixed byte Host[256], Label[256];
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeHolder
{
    public long Token, RemainingMs, SinceMs;
    public nint Description, Host, Label;
    public uint Pid;
}

[StructLayout(LayoutKind.Sequential)]
internal unsafe struct NativeLockStatus
{
    public nint Name;
    public nuint NameLength;
    public NativeHolder* Holders;
    public nuint HolderCount;
    public NativeHolder* WaitingWriter;
    public nint Warnings;
    public uint Shared;
}

[StructLayout(LayoutKind.Sequential)]
internal unsafe struct NativeReport
{
    public ulong Id;
    public NativeLockStatus* Locks;
    public nuint Count;
    public byte* Cursor;
    public nuint CursorLength;
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeLogField
{
    public nint Name, Value;
}

[StructLayout(LayoutKind.Sequential)]
internal unsafe struct NativeLogRecord
{
    public uint Level;
    public nint Message;
    public NativeLogField* Fields;
    public nuint FieldCount;
}
