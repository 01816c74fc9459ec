using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Tenure.Tests;

internal sealed class AssertionException(string message) : Exception(message);

internal static class Assert
{
    /// <summary>The limit of every wait for something that must happen.</summary>
    public static readonly TimeSpan WaitLimit = Seconds(120);

    /// <summary>Options with which nothing expires or times out during a test.</summary>
    public static readonly LockOptions LongTtl = new() { Ttl = TimeSpan.FromHours(1), AttemptTimeout = WaitLimit };

    public static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);

    public static void That(bool condition, [CallerArgumentExpression(nameof(condition))] string text = "")
    {
        if (!condition)
            throw new AssertionException($"not true: {text}");
    }

    public static void Equal<T>(T expected, T actual) =>
        That(EqualityComparer<T>.Default.Equals(expected, actual), $"expected <{expected}>, got <{actual}>");

    public static void Contains(string part, string? text) =>
        That(text?.Contains(part, StringComparison.Ordinal) == true, $"<{text}> contains <{part}>");

    public static void Omits(string part, string text) =>
        That(!text.Contains(part, StringComparison.Ordinal), $"<{text}> omits <{part}>");

    public static T Throws<T>(Action action, string says = "")
        where T : Exception
    {
        try
        {
            action();
        }
        catch (T error)
        {
            Contains(says, error.Message);
            return error;
        }
        throw new AssertionException($"no {typeof(T).Name} was thrown");
    }

    public static async Task<T> ThrowsAsync<T>(Func<Task> action, string says = "")
        where T : Exception
    {
        try
        {
            await action().WaitAsync(WaitLimit);
        }
        catch (T error)
        {
            Contains(says, error.Message);
            return error;
        }
        throw new AssertionException($"no {typeof(T).Name} was thrown");
    }

    public static async Task Eventually(Func<Task<bool>> condition, [CallerArgumentExpression(nameof(condition))] string text = "")
    {
        for (var clock = Stopwatch.StartNew(); !await condition(); await Task.Delay(50))
            That(clock.Elapsed < WaitLimit, text);
    }

    public static Task Eventually(Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string text = "") =>
        Eventually(() => Task.FromResult(condition()), text);

    public static Task Cancelled(CancellationToken token) =>
        ThrowsAsync<OperationCanceledException>(() => Task.Delay(Timeout.Infinite, token));

    /// <summary>Tries the lock once, and releases it if it was free.</summary>
    public static async Task<bool> IsBusy(DistributedLock wanted)
    {
        await using var lease = await wanted.TryAcquireAsync();
        return lease is null;
    }

    public static Task PassThrough(DistributedLock wanted) => wanted.RunAsync((_, _) => Task.CompletedTask, WaitLimit);
}
