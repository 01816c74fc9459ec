using System.Data;

namespace Tenure.Fenced;

/// <summary>
/// Runs transactions with the application's two functions. The work that it passes them waits until the transaction is to end.
/// </summary>
internal sealed class DelegateClient<TTransaction>(
    DatabaseKind kind,
    ulong database,
    Func<Func<TTransaction, Task>, IsolationLevel, CancellationToken, Task> runTransaction,
    Func<TTransaction, string, IReadOnlyList<string>, CancellationToken, Task<object?[]?>> runQuery) : IClient<TTransaction>
{
    private const string RepeatedCommit = "runTransaction tried to repeat a fenced transaction, so its commit has failed.";

    private Work work = new();
    private Task running = Task.CompletedTask;

    public DatabaseKind Kind => kind;

    public ulong Database => database;

    public bool MayRetry => true;

    public bool HasEnded => running.IsCompleted || work.WasRepeated;

    public async Task BeginAsync(IsolationLevel level, CancellationToken cancellationToken)
    {
        work = new();
        running = RunTransactionAsync(work, level, cancellationToken);
        await Task.WhenAny(work.Begun, running).ConfigureAwait(false);
        if (!running.IsCompleted)
            return;

        work.End(commit: false);
        await running.ConfigureAwait(false);
        throw new FenceRefusedException("runTransaction returned before its work had ended, so nothing would be fenced: await the work.");
    }

    public Task<object?[]?> SendAsync(string text, string[] values, bool needsRow, CancellationToken cancellationToken) =>
        work.Inside(transaction => runQuery(transaction, text, values, cancellationToken));

    public Task RunAsync(Func<TTransaction, Task> block) => work.Inside(block);

    public async Task CommitAsync()
    {
        work.End(commit: true);
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // The commit's own error is hidden. Whatever the function has ended with says nothing about it.
        if (work.WasRepeated)
            throw new TenureException(RepeatedCommit);
        await running.ConfigureAwait(false);
    }

    public async Task RollBackAsync()
    {
        work.End(commit: false);
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>The function may pass its token to the commit, so the token can be cancelled only until the work begins.</summary>
    private async Task RunTransactionAsync(Work current, IsolationLevel level, CancellationToken cancellationToken)
    {
        using var beginning = new CancellationTokenSource();
        using var link = cancellationToken.UnsafeRegister(_ => beginning.Cancel(), null);
        await runTransaction(Run, level, beginning.Token).ConfigureAwait(false);

        Task Run(TTransaction transaction)
        {
            link.Dispose();
            return current.RunAsync(transaction);
        }
    }

    /// <summary>The work of one transaction, which runs once.</summary>
    private sealed class Work
    {
        private readonly TaskCompletionSource<Entry> begun = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly TaskCompletionSource<bool> shouldCommit = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private volatile bool wasRepeated;

        public Task Begun => begun.Task;

        public bool WasRepeated => wasRepeated;

        public async Task RunAsync(TTransaction transaction)
        {
            if (!begun.TrySetResult(new(transaction, ExecutionContext.Capture())))
            {
                wasRepeated = true;
                throw new TenureException("A fenced transaction never runs twice.");
            }

            // An execution strategy does not take this exception for a transient one.
            if (!await shouldCommit.Task.ConfigureAwait(false))
                throw new TenureException("The fenced transaction must be rolled back.");
        }

        public void End(bool commit) => shouldCommit.TrySetResult(commit);

        /// <summary>
        /// Starts a task as if the work had. EF Core knows from an <see cref="AsyncLocal{T}"/> that it is in its strategy.
        /// </summary>
        public TTask Inside<TTask>(Func<TTransaction, TTask> start)
        {
            var (transaction, context) = begun.Task.Result;
            if (context is null)
                return start(transaction);

            TTask task = default!;
            ExecutionContext.Run(context, _ => task = start(transaction), null);
            return task;
        }
    }

    private sealed record Entry(TTransaction Transaction, ExecutionContext? Context);
}
