using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Tenure.Interop;

namespace Tenure;

/// <summary>The events of all stores in this process. The package Tenure.Hosting forwards them to <c>ILogger</c>.</summary>
public static class TenureLog
{
    private const int Capacity = 10_000;

    /// <summary>A handler may block for ever, or be the one that ends the process.</summary>
    private static readonly TimeSpan FlushLimit = TimeSpan.FromSeconds(5);

    // Handlers do not run on the library's thread, for the reason that Completions gives.
    private static readonly BlockingCollection<Action> Deliveries = new(Capacity);
    private static readonly object Gate = new();
    private static volatile ImmutableList<Subscription> subscriptions = [];
    private static Thread? thread;
    private static int dropped;

    /// <summary>Calls the handler for each event, until the result is disposed of.</summary>
    /// <remarks>That disposal, and the end of the process, wait up to 5 s until the handlers have received all earlier events.</remarks>
    /// <param name="level">The most detailed level that the handler receives.</param>
    /// <param name="handler">
    /// Runs on a thread that all handlers share, and may block. If it falls 10,000 events behind, later ones are dropped and
    /// counted in a warning. Its exceptions are written to standard error.
    /// </param>
    public static IDisposable Subscribe(TenureLogLevel level, Action<TenureLogRecord> handler)
    {
        ArgumentNullException.ThrowIfNull(handler);
        if (!Enum.IsDefined(level))
            throw new ArgumentOutOfRangeException(nameof(level), level, "The level is not defined.");
        Library.Require();
        var subscription = new Subscription(level, handler);
        lock (Gate)
        {
            if (thread is null)
            {
                thread = new(Deliver) { IsBackground = true, Name = "Tenure log" };
                thread.UnsafeStart();

                // The library's own handler was added earlier, so the releases that it finishes are logged too.
                AppDomain.CurrentDomain.ProcessExit += (_, _) => Flush();
                AppDomain.CurrentDomain.UnhandledException += (_, _) => Flush();
            }
            Replace(subscriptions.Add(subscription));
        }
        return subscription;
    }

    /// <summary>Logs an event of this package, in order with those of the library.</summary>
    internal static void Warn(string message, Dictionary<string, string> fields)
    {
        if (!subscriptions.IsEmpty)
            Enqueue(new(TenureLogLevel.Warning, message, fields));
    }

    private static void Enqueue(TenureLogRecord record)
    {
        if (!Deliveries.TryAdd(() => Publish(record)))
            Interlocked.Increment(ref dropped);
    }

    /// <summary>Waits until the handlers have received the events so far, unless one of them is the caller.</summary>
    private static void Flush()
    {
        if (subscriptions.IsEmpty || Thread.CurrentThread == thread)
            return;

        // The library has a queue of its own, which it empties when its logger is replaced.
        lock (Gate)
            Replace(subscriptions);

        var began = Stopwatch.GetTimestamp();
        var reached = new TaskCompletionSource();
        if (!Deliveries.TryAdd(reached.SetResult, FlushLimit))
            return;

        var remaining = FlushLimit - Stopwatch.GetElapsedTime(began);
        if (remaining > TimeSpan.Zero)
            reached.Task.Wait(remaining);
    }

    private static unsafe void Replace(ImmutableList<Subscription> next)
    {
        var logger = next.IsEmpty ? 0 : (nint)(delegate* unmanaged<nint, NativeLogRecord*, void>)&Receive;
        var level = next.Select(subscription => subscription.Level).DefaultIfEmpty(TenureLogLevel.Error).Max();
        Outcome.Check(Native.tenure_client_set_logger(logger, 0, (uint)level));
        subscriptions = next;
    }

    [UnmanagedCallersOnly]
    private static unsafe void Receive(nint data, NativeLogRecord* record)
    {
        Dictionary<string, string> fields = [];
        foreach (var field in new Span<NativeLogField>(record->Fields, (int)record->FieldCount))
            fields[Marshal.PtrToStringUTF8(field.Name) ?? ""] = Marshal.PtrToStringUTF8(field.Value) ?? "";
        Enqueue(new((TenureLogLevel)record->Level, Marshal.PtrToStringUTF8(record->Message) ?? "", fields));
    }

    private static void Deliver()
    {
        foreach (var delivery in Deliveries.GetConsumingEnumerable())
        {
            delivery();
            if (Interlocked.Exchange(ref dropped, 0) is > 0 and var count)
                Publish(new(TenureLogLevel.Warning, $"{count} log events were dropped, because a handler is too slow", []));
        }
    }

    private static void Publish(TenureLogRecord record)
    {
        foreach (var subscription in subscriptions.Where(subscription => record.Level <= subscription.Level))
        {
            try
            {
                subscription.Handler(record);
            }
            catch (Exception error)
            {
                Console.Error.WriteLine($"A handler of TenureLog failed: {error}");
            }
        }
    }

    private sealed class Subscription(TenureLogLevel level, Action<TenureLogRecord> handler) : IDisposable
    {
        public TenureLogLevel Level => level;

        public Action<TenureLogRecord> Handler => handler;

        public void Dispose()
        {
            Flush();
            lock (Gate)
                Replace(subscriptions.Remove(this));
        }
    }
}
