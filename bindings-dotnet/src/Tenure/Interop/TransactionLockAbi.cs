// The types and numbers of a transaction's lock. bindings-c/client/src/transaction_lock/abi.rs documents them.
using System.Runtime.InteropServices;

namespace Tenure.Interop;

internal enum LockActionKind : uint
{
    Query = 1,
    Held = 32,
    OwnError = 33,
}

internal enum LockAnswerKind : uint
{
    Done = 0,
    Failed = 1,
    Ended = 2,
    OtherDatabase = 3,
}

// The Size covers the reserved fields, which stay zero.
[StructLayout(LayoutKind.Sequential, Size = 88)]
internal unsafe struct NativeLockRequest
{
    public byte* Name;
    public nuint NameLength;
    public long FirstNumber, SecondNumber;
    public uint NumberCount, Shared, IsCancellable, HasStatus;
    public long TimeoutMs;
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeLockAction
{
    public LockActionKind Kind;
    public nint Text;
}

[StructLayout(LayoutKind.Sequential)]
internal struct NativeLockAnswer
{
    public LockAnswerKind Kind;
    public uint IsCancelled, IsInTransaction;
    public nint Cell;
}
