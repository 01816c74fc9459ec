using System.Collections.Concurrent;

namespace Tenure.Tests;

/// <summary>Collects the warnings of the process that contain a text.</summary>
internal sealed class Warnings : IDisposable
{
    private readonly ConcurrentQueue<string> lines = new();
    private readonly IDisposable subscription;

    public Warnings(string text) => subscription = TenureLog.Subscribe(TenureLogLevel.Warning, record =>
    {
        if (record.ToString().Contains(text, StringComparison.Ordinal))
            lines.Enqueue(record.ToString());
    });

    public int Count(string part) => lines.Count(line => line.Contains(part, StringComparison.Ordinal));

    public Task Include(string part) => Eventually(() => Count(part) > 0, $"a warning says <{part}>");

    public void Dispose() => subscription.Dispose();
}
