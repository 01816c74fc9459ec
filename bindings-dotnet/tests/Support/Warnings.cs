using System.Collections.Concurrent;

namespace Tenure.Tests;

/// <summary>Collects the warnings of the process that contain a text. With a level, it collects the events down to that.</summary>
internal sealed class Warnings : IDisposable
{
    private readonly ConcurrentQueue<string> lines = new();
    private readonly IDisposable subscription;

    public Warnings(string text, TenureLogLevel level = TenureLogLevel.Warning) => subscription = TenureLog.Subscribe(level, record =>
    {
        if (record.ToString().Contains(text, StringComparison.Ordinal))
            lines.Enqueue(record.ToString());
    });

    public int Count(string part) => lines.Count(line => line.Contains(part, StringComparison.Ordinal));

    public Task Include(string part) => Eventually(() => Count(part) > 0, $"a warning says <{part}>");

    public void Dispose() => subscription.Dispose();
}
