using System.Collections.Immutable;
using System.Data;
using System.Runtime.InteropServices;
using Tenure.Interop;

namespace Tenure.Fenced;

/// <summary>The library's side of one fenced call. It has every rule of the call, and says which action comes next.</summary>
internal sealed class Stepper : IDisposable
{
    private const uint NamedPlaceholders = 3;

    /// <summary>The index of a level is its number in the ABI.</summary>
    private static readonly IsolationLevel[] Levels =
    [
        IsolationLevel.Unspecified,
        IsolationLevel.ReadUncommitted,
        IsolationLevel.ReadCommitted,
        IsolationLevel.RepeatableRead,
        IsolationLevel.Serializable,
    ];

    /// <summary>The calls whose blocks have led to the current code, from the outermost to the innermost.</summary>
    private static readonly AsyncLocal<ImmutableList<Stepper>?> Enclosing = new();

    private readonly ulong id;
    private volatile bool isFreed;

    public unsafe Stepper(Origin origin, DatabaseKind kind, ulong database, FencedOptions? options)
    {
        Library.Require();
        var request = Request(origin, kind, database, options ?? new());
        var enclosing = (Enclosing.Value ?? []).Select(call => call.id).ToArray();

        fixed (byte* names = LockMember.JoinNames(origin.Members))
        fixed (NativeMember* members = LockMember.ToNative(origin.Members, (nint)names))
        fixed (ulong* calls = enclosing)
        {
            request.Members = members;
            request.MemberCount = (nuint)origin.Members.Length;
            request.Enclosing = calls;
            request.EnclosingCount = (nuint)enclosing.Length;
            id = Create(request);
        }
    }

    /// <summary>Marks the rest of the calling async method, and what it starts, as this call's block.</summary>
    public void EnterBlock() => Enclosing.Value = (Enclosing.Value ?? []).RemoveAll(call => call.isFreed).Add(this);

    /// <summary>Takes the answer to the last action, and returns the next one. It throws the outcomes that are a status.</summary>
    public unsafe Step Next(Answer answer, CancellationToken cancellationToken)
    {
        var cells = Array.ConvertAll(answer.Cells, Marshal.StringToCoTaskMemUTF8);
        try
        {
            fixed (nint* first = cells)
            {
                NativeFencedAnswer native = new()
                {
                    Kind = answer.Kind,
                    CellCount = (uint)cells.Length,
                    Cells = first,
                    Lease = answer.Lease,
                };
                var status = Native.tenure_client_fenced_step(id, native, out var action);
                if (status != Status.Ok)
                    Outcome.LastError(status).OrThrow(cancellationToken);
                return Copy(action);
            }
        }
        finally
        {
            Array.ForEach(cells, Marshal.FreeCoTaskMem);
        }
    }

    public void Dispose()
    {
        isFreed = true;
        _ = Native.tenure_client_fenced_free(id);
    }

    private static NativeFencedRequest Request(Origin origin, DatabaseKind kind, ulong database, FencedOptions options)
    {
        var isolation = Array.IndexOf(Levels, options.IsolationLevel ?? IsolationLevel.Unspecified);
        if (isolation < 0)
        {
            throw new ArgumentOutOfRangeException(
                nameof(options),
                options.IsolationLevel,
                "The level must be ReadUncommitted, ReadCommitted, RepeatableRead or Serializable.");
        }

        return new()
        {
            Form = origin.Form,
            Server = (uint)kind,
            Placeholders = NamedPlaceholders,
            Isolation = (uint)isolation,
            HasSchedule = origin.HasSchedule ? 1u : 0u,
            HasTimeout = options.Timeout is null ? 0u : 1u,
            TimeoutMs = Arguments.Wait(options.Timeout),
            IdleTimeoutMs = Arguments.Duration(options.IdleTimeout),
            Database = database,
            Lease = origin.Lease?.Id ?? 0,
            Token = origin.Token,
        };
    }

    private static ulong Create(in NativeFencedRequest request)
    {
        try
        {
            Outcome.Check(Native.tenure_client_fenced_new(request, out var created));
            return created;
        }
        catch (EntryPointNotFoundException)
        {
            throw new UnsupportedFeatureException(
                "The native library tenure_client is too old for FencedAsync. Use the library that comes with the package.");
        }
    }

    private static unsafe Step Copy(in NativeFencedAction action) => new(
        action.Kind,
        action.IsCancellable != 0,
        Levels[action.Isolation],
        action.DurationMs == Arguments.Forever ? Timeout.InfiniteTimeSpan : Results.Duration(action.DurationMs),
        action.Queue,
        Marshal.PtrToStringUTF8(action.Text)!,
        Array.ConvertAll(new Span<nint>(action.Values, (int)action.ValueCount).ToArray(), value => Marshal.PtrToStringUTF8(value)!));
}

/// <summary>An action or an outcome.</summary>
internal sealed record Step(
    ActionKind Kind, bool IsCancellable, IsolationLevel Isolation, TimeSpan Duration, ulong Queue, string Text, string[] Values)
{
    public bool IsOutcome => Kind >= ActionKind.Committed;
}

/// <summary>The result of an action. The cells are a row, or an error's code.</summary>
internal sealed record Answer(AnswerKind Kind, params string[] Cells)
{
    public static readonly Answer Done = new(AnswerKind.Done);

    public nint Lease { get; init; }
}
