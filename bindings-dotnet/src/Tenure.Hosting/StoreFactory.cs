using Microsoft.Extensions.Logging;

namespace Tenure.Hosting;

/// <summary>Creates a host's store, and decides whether the host may start without a connection.</summary>
internal static partial class StoreFactory
{
    public static LockStore Create(string url, bool? abortOnConnectFail, ILogger logger)
    {
        ArgumentNullException.ThrowIfNull(url);
        return abortOnConnectFail ?? AbortConnect(url)
            ? LockStore.Connect(url)
            : LockStore.ConnectOnDemand(url, error => LogNotConnected(logger, error.Message));
    }

    /// <summary>Reads that option of a StackExchange.Redis string, which the library accepts and ignores. The last one counts.</summary>
    private static bool AbortConnect(string url)
    {
        var value = url.Split(',')
            .Select(item => item.Split('=', 2, StringSplitOptions.TrimEntries))
            .LastOrDefault(pair => pair is [var key, _] && key.Equals("abortConnect", StringComparison.OrdinalIgnoreCase))?[1];
        return !bool.TryParse(value, out var abort) || abort;
    }

    [LoggerMessage(5, LogLevel.Warning, "Not connected to the store yet: {Cause}")]
    private static partial void LogNotConnected(ILogger logger, string cause);
}
