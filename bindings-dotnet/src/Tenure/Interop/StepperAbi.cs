// The types and numbers of the stepper for fenced transactions. bindings-c/client/src/stepper/abi.rs documents them.
using System.Runtime.InteropServices;

namespace Tenure.Interop;

internal enum FencedForm : uint
{
    OnLock = 1,
    OnLease = 2,
    OnToken = 3,
}

internal enum ActionKind : uint
{
    Acquire = 1,
    Wait = 2,
    Pause = 3,
    Begin = 4,
    Query = 5,
    Execute = 6,
    RunBlock = 7,
    Commit = 8,
    RollBack = 9,

    // This and all higher numbers are outcomes.
    Committed = 32,
    OwnError = 33,
    DatabaseError = 34,
    Timeout = 35,
    Refused = 36,
    NotCommitted = 37,
    CommitUnknown = 38,
}

internal enum AnswerKind : uint
{
    Done = 0,
    Failed = 1,
    Cancelled = 2,
    Ended = 3,
    AlreadyOpen = 4,
}

// The Size covers the reserved fields, which stay zero.
[StructLayout(LayoutKind.Sequential, Size = 128)]
internal unsafe struct NativeFencedRequest
{
    public FencedForm Form;
    public uint Server, Placeholders, Isolation, HasSchedule, HasTimeout;
    public long TimeoutMs;
    public ulong IdleTimeoutMs, Database;
    public nint Lease;
    public long Token;
    public NativeMember* Members;
    public nuint MemberCount;
    public ulong* Enclosing;
    public nuint EnclosingCount;
}

[StructLayout(LayoutKind.Sequential)]
internal unsafe struct NativeFencedAction
{
    public ActionKind Kind;
    public uint IsCancellable, Isolation, ValueCount;
    public long DurationMs;
    public ulong Queue;
    public nint Text;
    public nint* Values;
}

[StructLayout(LayoutKind.Sequential)]
internal unsafe struct NativeFencedAnswer
{
    public AnswerKind Kind;
    public uint CellCount;
    public nint* Cells;
    public nint Lease;
}
